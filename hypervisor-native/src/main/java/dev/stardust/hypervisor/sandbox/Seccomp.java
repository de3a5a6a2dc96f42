package dev.stardust.hypervisor.sandbox;

import static dev.stardust.hypervisor.sandbox.SandboxNumbers.*;

import dev.stardust.hypervisor.libc.Errno;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.NativeException;
import dev.stardust.hypervisor.sandbox.SandboxNumbers.SeccompData;
import dev.stardust.hypervisor.sandbox.SandboxNumbers.SockFprog;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/**
 * Builds and installs a seccomp(2) filter that limits this process's system calls. Calls that are not allowed fail with
 * EPERM, unless {@link #allowOthers} is used. Calls through another ABI (32-bit or x32) have different numbers and kill
 * the process. Rules are checked in order, so put the most frequent conditional rule first. Newer kernels cache the
 * unconditional ones.
 *
 * <p>Conditions compare only the low 32 bits of an argument, because the kernel ignores the rest for the arguments that
 * we filter.
 */
public final class Seccomp {
    private static final int X32_BIT = 0x4000_0000;
    private static final int ARGUMENT_BYTES = 8;
    private static final int CLONE_NEW_NAMESPACES = 0x7E02_0000;
    private static final long REFUSE = SECCOMP_RET_ERRNO | Errno.EPERM;

    private final BpfProgram program = new BpfProgram();
    private long others = REFUSE;

    public Seccomp() {
        program.load(SeccompData.ARCH);
        program.jumpIfEqual(AUDIT_ARCH_X86_64, 1, 0);
        program.end(SECCOMP_RET_KILL_PROCESS);
        program.load(SeccompData.NR);
        program.jumpIfAtLeast(X32_BIT, 0, 1);
        program.end(SECCOMP_RET_KILL_PROCESS);
    }

    /** Allows calls with any arguments. */
    public Seccomp allow(Syscall... calls) {
        for (Syscall call : calls) {
            program.jumpIfEqual(call.number(), 0, 1);
            program.end(SECCOMP_RET_ALLOW);
        }
        return this;
    }

    /** Allows a call when an argument, counted from 0, is one of these. */
    public Seccomp allowIf(Syscall call, int argument, long... values) {
        return allowIfMasked(call, argument, -1, values);
    }

    /** Allows a call when these bits of an argument, counted from 0, are one of the values. */
    public Seccomp allowIfMasked(Syscall call, int argument, int mask, long... values) {
        int comparing = values.length;
        program.jumpIfEqual(call.number(), 0, 1 + 1 + comparing + 2);
        program.load(SeccompData.ARGS + argument * ARGUMENT_BYTES);
        program.and(mask);
        for (int i = 0; i < comparing; i++) {
            program.jumpIfEqual(values[i] & mask, comparing - i, 0);
        }
        program.end(REFUSE);
        program.end(SECCOMP_RET_ALLOW);
        return this;
    }

    /** Fails a call with EPERM when an argument, counted from 0, has this value, and allows it otherwise. */
    public Seccomp refuseIf(Syscall call, int argument, long value) {
        program.jumpIfEqual(call.number(), 0, 4);
        program.load(SeccompData.ARGS + argument * ARGUMENT_BYTES);
        program.jumpIfEqual(value, 0, 1);
        program.end(REFUSE);
        program.end(SECCOMP_RET_ALLOW);
        return this;
    }

    /** Fails a call with an errno other than EPERM, so that the caller uses its fallback. */
    public Seccomp refuse(Syscall call, int errno) {
        program.jumpIfEqual(call.number(), 0, 1);
        program.end(SECCOMP_RET_ERRNO | errno);
        return this;
    }

    /** Fails calls with EPERM, regardless of their arguments. */
    public Seccomp refuse(Syscall... calls) {
        for (Syscall call : calls) {
            refuse(call, Errno.EPERM);
        }
        return this;
    }

    /** Refuses the calls that ordinary programs do not need and that attacks on the kernel commonly use. */
    public Seccomp refuseKernelAttacks() {
        return allowIfMasked(Syscall.CLONE, 0, CLONE_NEW_NAMESPACES, 0)
                .refuse(Syscall.CLONE3, Errno.ENOSYS)
                .refuse(
                        Syscall.PTRACE,
                        Syscall.PIDFD_GETFD,
                        Syscall.KCMP,
                        Syscall.UNSHARE,
                        Syscall.SETNS,
                        Syscall.CHROOT,
                        Syscall.PIVOT_ROOT,
                        Syscall.MOUNT,
                        Syscall.UMOUNT2,
                        Syscall.OPEN_TREE,
                        Syscall.MOVE_MOUNT,
                        Syscall.FSOPEN,
                        Syscall.FSMOUNT,
                        Syscall.MOUNT_SETATTR,
                        Syscall.OPEN_BY_HANDLE_AT)
                .refuse(
                        Syscall.INIT_MODULE,
                        Syscall.FINIT_MODULE,
                        Syscall.DELETE_MODULE,
                        Syscall.KEXEC_LOAD,
                        Syscall.KEXEC_FILE_LOAD,
                        Syscall.BPF,
                        Syscall.PERF_EVENT_OPEN,
                        Syscall.IO_URING_SETUP,
                        Syscall.IO_URING_ENTER,
                        Syscall.IO_URING_REGISTER,
                        Syscall.ADD_KEY,
                        Syscall.REQUEST_KEY,
                        Syscall.KEYCTL);
    }

    /** Fails all calls with a higher number with ENOSYS, as an older kernel would. */
    Seccomp refuseNewerThan(Syscall call) {
        program.jumpIfAtLeast(call.number() + 1, 0, 1);
        program.end(SECCOMP_RET_ERRNO | Errno.ENOSYS);
        return this;
    }

    /** Allows all calls that were not named. */
    public Seccomp allowOthers() {
        others = SECCOMP_RET_ALLOW;
        return this;
    }

    /** The whole filter. */
    BpfProgram program() {
        BpfProgram whole = new BpfProgram(program);
        whole.end(others);
        return whole;
    }

    /**
     * Permanently installs the filter on every thread of this process.
     *
     * @throws IllegalStateException if the kernel rejects it
     */
    public void install() {
        install(SECCOMP_FILTER_FLAG_TSYNC);
    }

    /** Permanently installs the filter on the calling thread only. */
    void installOnThread() {
        install(0);
    }

    private void install(long flags) {
        // An earlier filter refuses this call, and has set the flag already.
        if (Libc.C.prctl((int) PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0 && Libc.errno() != Errno.EPERM) {
            throw new NativeException("setting no_new_privs", Libc.errno());
        }
        BpfProgram whole = program();
        ByteBuffer instructions = whole.encode();
        ByteBuffer head = ByteBuffer.allocateDirect(SockFprog.SIZE).order(ByteOrder.nativeOrder());
        head.putShort(SockFprog.LEN, (short) whole.instructions().size());
        head.putLong(SockFprog.FILTER, Libc.address(instructions));
        try {
            long result = Libc.C.syscall(
                    Syscall.SECCOMP.number(), SECCOMP_SET_MODE_FILTER, flags, Libc.address(head), 0, 0, 0);
            if (result != 0) {
                throw new IllegalStateException("cannot install the seccomp filter ("
                        + (result < 0 ? Errno.text(Libc.errno()) : "thread " + result + " has another filter")
                        + "). The kernel needs CONFIG_SECCOMP_FILTER");
            }
        } finally {
            Reference.reachabilityFence(instructions);
            Reference.reachabilityFence(head);
        }
    }
}
