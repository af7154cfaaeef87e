// Makes each sync of the append-only file take 300 ms. Preloaded into a server. Linux only.
#include <unistd.h>

int fdatasync(int file) {
    (void)file;
    usleep(300 * 1000);
    return 0;
}
