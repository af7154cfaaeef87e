// Gives the name `several.test` the IP addresses in the variable ADDRESSES, which are separated by spaces. Without that
// variable, the query never ends. Preloaded into `redlock`. Linux only.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int getaddrinfo(const char *name, const char *port, const struct addrinfo *hints, struct addrinfo **found) {
    __typeof__(getaddrinfo) *next = dlsym(RTLD_NEXT, "getaddrinfo");
    if (!name || strcmp(name, "several.test") != 0) return next(name, port, hints, found);
    const char *addresses = getenv("ADDRESSES");
    while (!addresses) pause();
    char *rest = strdupa(addresses);
    while (rest) {
        if (next(strsep(&rest, " "), port, hints, found) != 0) return EAI_FAIL;
        while (*found) found = &(*found)->ai_next;
    }
    return 0;
}
