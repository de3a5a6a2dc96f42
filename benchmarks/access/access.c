/*
 * Runs in a guest, and times the same accesses to ordinary and to persistent memory. Usage: access MIB ROUNDS.
 * Each line of output is PATTERN,ORDINARY_MS,PERSISTENT_MS.
 */
#include "stardust_memory.h"

#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum pattern { FIRST_WRITE, WRITE, READ, RANDOM, PATTERNS };

static const char *const names[PATTERNS] = {"first write after a save", "sequential write", "sequential read", "random read and write"};

static double now_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

/* Not inlined, so that both kinds of memory are measured with the same instructions. */
__attribute__((noipa)) static double measure(enum pattern pattern, volatile uint64_t *words, size_t count) {
    double start = now_ms();
    if (pattern == READ) {
        for (size_t i = 0; i < count; i++) {
            (void)words[i];
        }
    } else if (pattern == RANDOM) {
        for (size_t i = 0; i < count / 16; i++) {
            words[(i * 0x9e3779b97f4a7c15 >> 32) % count]++;
        }
    } else {
        for (size_t i = 0; i < count; i++) {
            words[i] = i;
        }
    }
    return now_ms() - start;
}

int main(int argc, char **argv) {
    if (argc != 3) {
        errx(2, "usage: access MIB ROUNDS");
    }
    size_t size = strtoul(argv[1], NULL, 10) << 20;
    uint64_t *memory[2] = {aligned_alloc(2 << 20, size), NULL};
    if (memory[0] == NULL || create_persistent("access", size, 0600) < 0
        || (memory[1] = map_persistent("access", NULL, &size, PROT_READ | PROT_WRITE)) == NULL) {
        err(1, "cannot allocate the memory");
    }
    for (int round = 0; round < atoi(argv[2]); round++) {
        if (save_persistent() < 0) {
            err(1, "cannot save the region");
        }
        for (enum pattern pattern = 0; pattern < PATTERNS; pattern++) {
            double ms[2];
            for (int turn = round; turn < round + 2; turn++) {
                ms[turn % 2] = measure(pattern, memory[turn % 2], size / sizeof(uint64_t));
            }
            printf("%s,%.3f,%.3f\n", names[pattern], ms[0], ms[1]);
        }
    }
    return 0;
}
