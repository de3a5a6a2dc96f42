/*
 * The system call filter of containers. It replaces that of systemd-nspawn, which takes 50 ms to compile at each start.
 * It refuses the calls that reach the whole host or are common sources of kernel bugs, and all calls newer than this list.
 */
#ifndef STARDUST_SECCOMP_H
#define STARDUST_SECCOMP_H

#include <stdbool.h>

#define REFUSED_CALLS                                                                                                        \
    __NR_add_key, __NR_keyctl, __NR_request_key, __NR_bpf, __NR_perf_event_open, __NR_userfaultfd, __NR_io_uring_setup,      \
        __NR_io_uring_enter, __NR_io_uring_register, __NR_fanotify_init, __NR_fanotify_mark, __NR_open_by_handle_at,         \
        __NR_init_module, __NR_finit_module, __NR_delete_module, __NR_kexec_load, __NR_swapon, __NR_swapoff, __NR_acct,      \
        __NR_quotactl, __NR_quotactl_fd, __NR_syslog, __NR_lookup_dcookie, __NR_ioperm, __NR_iopl, __NR_modify_ldt,          \
        __NR_settimeofday, __NR_clock_settime, __NR_clock_adjtime, __NR_adjtimex, __NR_uselib, __NR_ustat, __NR_sysfs,       \
        __NR_pkey_alloc, __NR_pkey_free, __NR_pkey_mprotect, __NR_pidfd_getfd, __NR_process_mrelease, __NR_memfd_secret

/* The numbers for 32-bit programs, followed by 0. They come from a header that conflicts with the native one. */
extern const unsigned int refused_i386[];

/* Filters this process and its descendants. Returns false and sets errno on failure. */
bool seccomp_install(void);

#endif
