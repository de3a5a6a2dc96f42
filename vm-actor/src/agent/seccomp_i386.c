#include "seccomp.h"

#include <asm/unistd_32.h>

const unsigned int refused_i386[] = {REFUSED_CALLS, __NR_stime, __NR_clock_settime64, __NR_clock_adjtime64, 0};
