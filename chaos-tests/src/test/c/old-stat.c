/*
 * A 32-bit program without large file support, and without a C library. It examines a file and lists a directory of the
 * image, and exits with the first errno.
 */
enum { EXIT = 1, OPEN = 5, STAT = 106, GETDENTS = 141 };

static long call(long number, const void *first, void *second, long third) {
    __asm__ volatile("int $0x80" : "+a"(number) : "b"(first), "c"(second), "d"(third) : "memory");
    return number;
}

void _start(void) {
    static char buffer[4096];
    long result = call(STAT, "/bin/busybox", buffer, 0);
    if (result == 0) {
        result = call(GETDENTS, (void *)call(OPEN, "/bin", 0, 0), buffer, sizeof buffer);
    }
    call(EXIT, (void *)(result < 0 ? -result : 0), 0, 0);
}
