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
     * Drops the calling thread's capabilities and prevents it and its children from gaining any through exec. The user
     * id does not change.
     *
     * @param kept the numbers, below 32, of capabilities that the thread keeps if it has them
     */
    static void drop(long... kept) {
        int mask = 0;
        for (long capability : kept) {
            mask |= 1 << capability;
        }
        Libc.check(Libc.C.prctl((int) PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), "setting no_new_privs");
        dropBounds(mask);
        Libc.check(
                Libc.C.prctl((int) PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0),
                "clearing the ambient capabilities");
        ByteBuffer sets = ByteBuffer.allocateDirect(HEADER_BYTES + DATA_BYTES).order(ByteOrder.nativeOrder());
        sets.putInt(0, (int) _LINUX_CAPABILITY_VERSION_3);
        long header = Libc.address(sets);
        try {
            Libc.check(
                    Libc.C.syscall(Syscall.CAPGET.number(), header, header + HEADER_BYTES, 0, 0, 0, 0),
                    "reading the capabilities");
            int held = sets.getInt(HEADER_BYTES) & mask;
            sets.put(HEADER_BYTES, new byte[DATA_BYTES]);
            sets.putInt(HEADER_BYTES, held).putInt(HEADER_BYTES + Integer.BYTES, held);
            Libc.check(
                    Libc.C.syscall(Syscall.CAPSET.number(), header, header + HEADER_BYTES, 0, 0, 0, 0),
                    "dropping the capabilities");
        } finally {
            Reference.reachabilityFence(sets);
        }
    }

    /** Drops capabilities from 0 until the kernel rejects the number. EPERM, for lack of CAP_SETPCAP, is accepted. */
    private static void dropBounds(int kept) {
        int capability = 0;
        while ((capability < Integer.SIZE && (kept >>> capability & 1) != 0)
                || Libc.C.prctl((int) PR_CAPBSET_DROP, capability, 0, 0, 0) == 0) {
            capability++;
        }
        if (Libc.errno() != Errno.EINVAL && Libc.errno() != Errno.EPERM) {
            throw new NativeException("dropping the capability bounding set", Libc.errno());
        }
    }
}
