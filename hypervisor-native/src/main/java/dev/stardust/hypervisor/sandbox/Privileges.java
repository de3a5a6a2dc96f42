package dev.stardust.hypervisor.sandbox;

import static dev.stardust.hypervisor.sandbox.SandboxNumbers.*;

import dev.stardust.hypervisor.libc.Errno;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.NativeException;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/** Drops a thread's Linux capabilities and prevents it from gaining privileges through exec. See capabilities(7). */
final class Privileges {
    private static final int HEADER_BYTES = 8;
    /** Two structures, each with the effective, permitted and inheritable sets. */
    private static final int DATA_BYTES = 2 * 3 * Integer.BYTES;

    private Privileges() {}

    /**
     * Drops all capabilities of the calling thread and prevents it and its children from gaining any through exec. The
     * user id does not change.
     */
    static void drop() {
        Libc.check(Libc.C.prctl((int) PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), "setting no_new_privs");
        dropBounds();
        Libc.check(
                Libc.C.prctl((int) PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0),
                "clearing the ambient capabilities");
        ByteBuffer none = ByteBuffer.allocateDirect(HEADER_BYTES + DATA_BYTES).order(ByteOrder.nativeOrder());
        none.putInt(0, (int) _LINUX_CAPABILITY_VERSION_3);
        long header = Libc.address(none);
        try {
            Libc.check(
                    Libc.C.syscall(Syscall.CAPSET.number(), header, header + HEADER_BYTES, 0, 0, 0, 0),
                    "dropping all capabilities");
        } finally {
            Reference.reachabilityFence(none);
        }
    }

    /** Drops capabilities from 0 until the kernel rejects the number. EPERM, for lack of CAP_SETPCAP, is accepted. */
    private static void dropBounds() {
        for (int capability = 0; Libc.C.prctl((int) PR_CAPBSET_DROP, capability, 0, 0, 0) == 0; capability++) {}
        if (Libc.errno() != Errno.EINVAL && Libc.errno() != Errno.EPERM) {
            throw new NativeException("dropping the capability bounding set", Libc.errno());
        }
    }
}
