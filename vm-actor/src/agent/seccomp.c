#include "seccomp.h"

#include <errno.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

/* The newest call is fchmodat2 on both architectures. The numbers of the x32 ABI lie above it too. */
enum { NEWEST_CALL = 452, MAX_INSTRUCTIONS = 256 };

static const unsigned int refused_native[] = {REFUSED_CALLS, __NR_kexec_file_load, 0};

static struct sock_filter *refuse(struct sock_filter *next, unsigned short comparison, unsigned int call, unsigned int error) {
    *next++ = (struct sock_filter)BPF_JUMP(BPF_JMP | comparison, call, 0, 1);
    *next++ = (struct sock_filter)BPF_STMT(BPF_RET, SECCOMP_RET_ERRNO | error);
    return next;
}

static struct sock_filter *add_architecture(struct sock_filter *next, unsigned int architecture, const unsigned int *refused) {
    struct sock_filter *test = next++;
    *next++ = (struct sock_filter)BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr));
    next = refuse(next, BPF_JGT, NEWEST_CALL, ENOSYS);
    for (; *refused != 0; refused++) {
        next = refuse(next, BPF_JEQ, *refused, EPERM);
    }
    *next++ = (struct sock_filter)BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW);
    *test = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ, architecture, 0, (unsigned char)(next - test - 1));
    return next;
}

bool seccomp_install(void) {
    struct sock_filter code[MAX_INSTRUCTIONS] = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, arch))};
    struct sock_filter *next = add_architecture(code + 1, AUDIT_ARCH_X86_64, refused_native);
    next = add_architecture(next, AUDIT_ARCH_I386, refused_i386);
    *next++ = (struct sock_filter)BPF_STMT(BPF_RET, SECCOMP_RET_KILL_PROCESS);
    return prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &(struct sock_fprog){(unsigned short)(next - code), code}) == 0;
}
