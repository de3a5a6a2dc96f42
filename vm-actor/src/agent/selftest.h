/* The guest's side of the VMM's self-test; see docs/internals/formats-agent.md. */
#ifndef STARDUST_SELFTEST_H
#define STARDUST_SELFTEST_H

#include <stdbool.h>

/* Checks the vector registers of each vCPU until a check fails. With `devices`, it needs two vCPUs and also checks /dev/vda and eth0. */
_Noreturn void selftest_run(bool devices);

#endif
