/* Counts its runs in persistent memory. Usage: counter [MIB]. Build: cc -static -I. -o counter counter.c stardust_memory.c */
#include "stardust_memory.h"

#include <err.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

enum { WORDS_PER_PAGE = 4096 / sizeof(uint64_t) };

int main(int argc, char **argv) {
    size_t size = 0;
    uint64_t *words = map_persistent("counter", NULL, &size, PROT_READ | PROT_WRITE);
    if (words != NULL) { /* A later run: change one page in a hundred. */
        for (size_t i = 1; i < size / sizeof *words; i += 100 * WORDS_PER_PAGE) {
            words[i]++;
        }
    } else { /* The first run: make ordinary memory persistent, and fill it. */
        size = (argc > 1 ? strtoul(argv[1], NULL, 10) : 4) << 20;
        if (errno != ENOENT || (words = aligned_alloc(2 << 20, size)) == NULL
            || mark_persistent_as("counter", words, size, 0600) < 0) {
            err(1, "cannot use the region 'counter'");
        }
        for (size_t i = 0; i < size / sizeof *words; i++) {
            words[i] = i * 0x9e3779b97f4a7c15;
        }
    }
    printf("run %lu\n", ++words[0]);
    return 0;
}
