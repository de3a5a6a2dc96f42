#define _GNU_SOURCE
#include "rlimits.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/resource.h>

static struct rlimit limits[RLIM_NLIMITS];
static bool given[RLIM_NLIMITS];

bool rlimits_add(const char *text) {
    unsigned int resource;
    int64_t soft, hard;
    struct rlimit own;
    errno = EINVAL;
    if (sscanf(text, "%u %" SCNd64 " %" SCNd64, &resource, &soft, &hard) != 3 || resource >= RLIM_NLIMITS
        || getrlimit(resource, &own) < 0) {
        return false;
    }
    struct rlimit wanted = {.rlim_cur = (rlim_t)soft, .rlim_max = (rlim_t)hard};
    if (resource == RLIMIT_NOFILE && wanted.rlim_max > MOST_OPEN_FILES) {
        wanted.rlim_max = MOST_OPEN_FILES;
    }
    /* Only raising the agent's own hard limit shows whether that is permitted. */
    if (wanted.rlim_max > own.rlim_max
        && setrlimit(resource, &(struct rlimit){.rlim_cur = own.rlim_cur, .rlim_max = wanted.rlim_max}) < 0) {
        dprintf(2, "stardust-agent: resource limit %u stays at %" PRIu64 ": a container cannot exceed the limit of its node\n",
                resource, (uint64_t)own.rlim_max);
        wanted.rlim_max = own.rlim_max;
    }
    wanted.rlim_cur = wanted.rlim_cur < wanted.rlim_max ? wanted.rlim_cur : wanted.rlim_max;
    limits[resource] = wanted;
    given[resource] = true;
    return true;
}

void rlimits_apply(void) {
    for (unsigned int resource = 0; resource < RLIM_NLIMITS; resource++) {
        if (given[resource]) {
            setrlimit(resource, &limits[resource]);
        }
    }
}
