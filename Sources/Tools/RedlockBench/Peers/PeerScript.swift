/// The Python program that benchmarks one lock library, and prints a ``Trial`` as one line of JSON.
///
/// Its arguments are the library's name, the number of threads, the hold time in seconds (0 gives each thread its own
/// lock), the length of the trial in seconds, and the servers. The program times itself, which excludes the startup of
/// Python.
enum PeerScript {
    static let source = """
        import json, sys, threading, time
        import redis

        library, workers, hold, seconds, servers = sys.argv[1], int(sys.argv[2]), float(sys.argv[3]), float(sys.argv[4]), sys.argv[5:]

        if library == "redlock-py":
            from redlock import Redlock
            manager = Redlock([{"host": "127.0.0.1", "port": int(port), "db": 0} for port in servers])
            def acquire(key):
                lock = manager.lock(key, 10000)
                assert lock
                return lambda: manager.unlock(lock)
        elif library == "pottery":
            from pottery import Redlock
            masters = {redis.Redis(host="127.0.0.1", port=int(port)) for port in servers}
            def acquire(key):
                lock = Redlock(key=key, masters=masters, auto_release_time=10)
                assert lock.acquire()
                return lock.release
        elif library == "PostgreSQL":
            import psycopg
            sessions = [psycopg.connect(host=servers[0], user="bench", dbname="postgres", autocommit=True) for _ in range(workers)]
            def acquire(key):
                session = sessions.pop()
                session.execute("SELECT pg_advisory_lock(hashtext(%s))", [key])
                def release():
                    session.execute("SELECT pg_advisory_unlock(hashtext(%s))", [key])
                    sessions.append(session)
                return release
        else:
            client = redis.Redis(host="127.0.0.1", port=int(servers[0]))
            def acquire(key):
                lock = client.lock(key, timeout=10)
                assert lock.acquire()
                return lock.release

        samples, holds = [], [0] * workers

        def work(number, end):
            now = time.perf_counter()
            while now < end:
                release = acquire(f"bench/python/{0 if hold else number}")
                held = time.perf_counter()
                if held < end: holds[number] += 1
                if hold: time.sleep(hold)
                release()
                done = time.perf_counter()
                samples.append({"acquire": int((held - now) * 1e9), "cycle": int((done - now) * 1e9)})
                now = done

        def all_work(end):
            threads = [threading.Thread(target=work, args=(number, end)) for number in range(workers)]
            for thread in threads: thread.start()
            for thread in threads: thread.join()

        all_work(time.perf_counter() + 0.2)
        samples.clear()
        holds = [0] * workers
        begun, spent = time.perf_counter(), time.process_time()
        all_work(begun + seconds)
        print(json.dumps({
            "cycles": len(samples), "seconds": time.perf_counter() - begun, "clientCPU": (time.process_time() - spent) * 1e6,
            "holds": holds, "samples": samples}))
        """
}
