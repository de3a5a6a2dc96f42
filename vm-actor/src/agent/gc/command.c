#include "gc.h"

#include "../poll.h"
#include "internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int gc_command(const char *verb, const char *timeout_ms) {
    bool collect = strcmp(verb, "collect") == 0;
    int64_t timeout = atoi(timeout_ms);
    if (timeout > 0 && strcmp(verb, "free") == 0) {
        return free_pages_list(now_ms() + timeout) ? 0 : 1;
    }
    if (timeout <= 0 || (!collect && strcmp(verb, "init") != 0)) {
        fprintf(stderr, "usage: stardust-agent --gc init|collect|free TIMEOUT_MS\n");
        return 2;
    }
    /* The host keeps the lines that it has received when its own timeout expires. */
    setvbuf(stdout, NULL, _IOLBF, 0);
    int64_t start = now_ms();
    /* If a runtime hangs, time remains to return the memory of the others. */
    runtimes_run(collect, start + timeout * 2 / 3);
    if (!collect || pages_return(start + timeout)) {
        puts("complete");
    }
    return 0;
}
