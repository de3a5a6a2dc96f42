package dev.stardust.vm.worker.server;

import dev.stardust.hypervisor.kvm.KvmIoctl;
import dev.stardust.hypervisor.libc.Errno;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.memory.ForeignWrites;
import dev.stardust.hypervisor.sandbox.Seccomp;
import dev.stardust.hypervisor.sandbox.Syscall;
import dev.stardust.hypervisor.virtio.net.TunIoctl;
import dev.stardust.vm.worker.protocol.LazyRam;
import java.util.Arrays;
import java.util.stream.LongStream;

/**
 * The seccomp filters of worker processes. They allow the system calls that the JVM, KVM, devices and disk files need.
 * A KVM worker cannot create processes or non-Unix sockets, or signal other processes. It may connect to Unix sockets
 * only if its VM uses vsock, passt or a host directory. {@code docs/internals/security.md} gives the reasons.
 */
final class WorkerSyscalls {
    /** Flags of clone(2): the one that every thread has, and the namespace flags, which are forbidden. */
    private static final int CLONE_THREAD = 0x0001_0000;

    private static final int CLONE_NEW_NAMESPACES = 0x7E02_0000;

    /**
     * Allowed openat(2) flags: the access mode and O_TRUNC. O_RDONLY with O_TRUNC is forbidden, because Landlock blocks
     * truncation only from ABI 3.
     */
    private static final int OPEN_MODE = 3;

    private static final int O_TRUNC = 01000;
    private static final long[] OPEN = {0, 1, 2, 1 | O_TRUNC, 2 | O_TRUNC};

    /**
     * Allowed fcntl(2) commands, for descriptors and their flags. F_SETOWN and F_SETSIG could signal other processes.
     */
    private static final long[] FCNTL = {0, 1, 2, 3, 4, 1030};

    /** This userfaultfd(2) flag prevents the process from stalling page faults in the kernel. */
    private static final int UFFD_USER_MODE_ONLY = 1;

    private static final int AF_UNIX = 1;

    /** The ioctls that look up an interface index and configure a tap. */
    private static final long[] NETWORK_IOCTLS = {
        TunIoctl.SIOCGIFINDEX, TunIoctl.TUNSETIFF, TunIoctl.TUNGETIFF, TunIoctl.TUNSETVNETHDRSZ, TunIoctl.TUNSETOFFLOAD
    };

    /** Allowed prctl(2) options: naming threads and memory regions. */
    private static final long[] PRCTL = {15, 0x53564d41};

    private WorkerSyscalls() {}

    /**
     * Returns the filter for a worker that runs KVM VMs.
     *
     * @param connects whether the worker may connect to host sockets, for vsock or passt
     */
    static Seccomp filter(boolean connects) {
        return filter(connects, false);
    }

    /**
     * @param arrives whether the worker may set up an {@link LazyRam}, which then drops that right with another
     *     filter
     */
    static Seccomp filter(boolean connects, boolean arrives) {
        Seccomp filter = arrives ? others(LazyRam.ioctls()).allow(Syscall.SECCOMP) : others();
        // virtiofsd receives file descriptors through sendmsg.
        return connects ? filter.allow(Syscall.CONNECT, Syscall.SENDMSG) : filter;
    }

    /** Returns the filter for a worker with one QEMU child, which it may wait for, read, write and kill. */
    static Seccomp filterBeside(long child) {
        return others(ForeignWrites.ioctls())
                .allow(Syscall.CONNECT, Syscall.SENDMSG, Syscall.WAIT4, Syscall.WAITID, Syscall.PROCESS_VM_READV)
                .allowIf(Syscall.PROCESS_VM_WRITEV, 0, child)
                .allowIf(Syscall.KILL, 0, child);
    }

    /**
     * Returns the deny-list filter for a worker that starts QEMU, which inherits it and needs many more system calls.
     * It blocks unneeded calls that are common sources of kernel bugs. Each QEMU drops userfaultfd and
     * process_vm_writev before its guest runs.
     */
    static Seccomp filterOfStarter() {
        return new Seccomp()
                .allowIfMasked(Syscall.USERFAULTFD, 0, UFFD_USER_MODE_ONLY, UFFD_USER_MODE_ONLY)
                .refuse(Syscall.MKNOD, Syscall.MKNODAT)
                .refuseKernelAttacks()
                .allowOthers();
    }

    /** Returns the filter that makes {@link LazyRam#DEVICE} useless to a spare QEMU worker and to its QEMU. */
    static Seccomp filterWithoutLazyLoading() {
        return new Seccomp().refuseIf(Syscall.IOCTL, 1, LazyRam.NEW_USERFAULTFD).allowOthers();
    }

    private static Seccomp others(long... moreIoctls) {
        return new Seccomp()
                .allowIf(
                        Syscall.IOCTL,
                        1,
                        LongStream.concat(LongStream.of(ioctls()), LongStream.of(moreIoctls))
                                .toArray())
                .allowIf(Syscall.TGKILL, 0, Libc.C.getpid())
                .allowIfMasked(Syscall.OPENAT, 2, OPEN_MODE | O_TRUNC, OPEN)
                .allowIf(Syscall.FCNTL, 1, FCNTL)
                .allowIf(Syscall.PRCTL, 0, PRCTL)
                .allowIfMasked(Syscall.CLONE, 0, CLONE_THREAD | CLONE_NEW_NAMESPACES, CLONE_THREAD)
                // seccomp cannot inspect the flags of clone3. ENOSYS makes the C library fall back to clone.
                .refuse(Syscall.CLONE3, Errno.ENOSYS)
                .allow(
                        Syscall.READ,
                        Syscall.WRITE,
                        Syscall.READV,
                        Syscall.WRITEV,
                        Syscall.PREAD64,
                        Syscall.PWRITE64,
                        Syscall.LSEEK,
                        Syscall.CLOSE,
                        // The JDK uses dup to list a directory, for example when it initializes cryptography.
                        Syscall.DUP,
                        Syscall.DUP2,
                        Syscall.FSYNC,
                        Syscall.FDATASYNC,
                        Syscall.FTRUNCATE,
                        Syscall.FALLOCATE,
                        Syscall.FLOCK,
                        Syscall.FSTATFS)
                .allow(
                        Syscall.STAT,
                        Syscall.FSTAT,
                        Syscall.LSTAT,
                        Syscall.NEWFSTATAT,
                        Syscall.STATX,
                        Syscall.ACCESS,
                        Syscall.FACCESSAT,
                        Syscall.FACCESSAT2,
                        Syscall.READLINK,
                        Syscall.GETDENTS64,
                        Syscall.GETCWD,
                        Syscall.MKDIR,
                        Syscall.RENAME,
                        Syscall.UNLINK,
                        Syscall.UNLINKAT,
                        Syscall.RMDIR)
                // Consoles and vsock listen in the VM's directory. Landlock prevents other paths.
                .allowIf(Syscall.SOCKET, 0, AF_UNIX)
                .allow(
                        Syscall.BIND,
                        Syscall.LISTEN,
                        Syscall.ACCEPT,
                        Syscall.ACCEPT4,
                        Syscall.GETSOCKNAME,
                        Syscall.GETSOCKOPT,
                        Syscall.RECVFROM,
                        Syscall.SHUTDOWN)
                // Makes a socket accessible only to its owner.
                .allowIf(Syscall.FCHMOD, 1, 0600)
                // Without an address, data can go only to the connected peer.
                .allowIf(Syscall.SENDTO, 5, 0)
                .allow(Syscall.TIMERFD_CREATE, Syscall.TIMERFD_SETTIME, Syscall.TIMER_SETTIME)
                .allow(
                        Syscall.EVENTFD2,
                        Syscall.EPOLL_CREATE1,
                        Syscall.EPOLL_CTL,
                        Syscall.EPOLL_WAIT,
                        Syscall.EPOLL_PWAIT,
                        Syscall.POLL,
                        Syscall.PPOLL)
                .allow(
                        Syscall.MMAP,
                        Syscall.MREMAP,
                        Syscall.MUNMAP,
                        Syscall.MPROTECT,
                        Syscall.MADVISE,
                        Syscall.MSYNC,
                        Syscall.MEMFD_CREATE,
                        // Without brk a crash hangs in the JVM's own error handler.
                        Syscall.BRK)
                .allow(
                        Syscall.FUTEX,
                        Syscall.SET_ROBUST_LIST,
                        Syscall.RSEQ,
                        Syscall.GETPID,
                        Syscall.GETTID,
                        Syscall.SCHED_YIELD,
                        Syscall.SCHED_GETAFFINITY,
                        Syscall.EXIT,
                        Syscall.EXIT_GROUP)
                .allow(
                        Syscall.RT_SIGACTION,
                        Syscall.RT_SIGPROCMASK,
                        Syscall.RT_SIGRETURN,
                        Syscall.SIGALTSTACK,
                        Syscall.RESTART_SYSCALL)
                .allow(
                        Syscall.CLOCK_GETTIME,
                        Syscall.CLOCK_GETRES,
                        Syscall.CLOCK_NANOSLEEP,
                        Syscall.NANOSLEEP,
                        Syscall.GETTIMEOFDAY,
                        Syscall.TIME,
                        Syscall.GETRANDOM,
                        Syscall.GETRUSAGE,
                        Syscall.SYSINFO,
                        Syscall.UNAME);
    }

    /** Returns the ioctls that the VMM uses. KVM_RUN comes first, because it is the most frequent. */
    private static long[] ioctls() {
        LongStream first = LongStream.of(KvmIoctl.KVM_RUN.number());
        LongStream others = Arrays.stream(KvmIoctl.values())
                .filter(ioctl -> ioctl != KvmIoctl.KVM_RUN)
                .mapToLong(KvmIoctl::number);
        return LongStream.concat(LongStream.concat(first, others), LongStream.of(NETWORK_IOCTLS))
                .toArray();
    }
}
