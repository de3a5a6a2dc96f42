package dev.stardust.hypervisor.libc;

import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/** Sets Linux socket options that Java's socket API does not expose. */
public final class Sockets {

    private static final long SYS_SETSOCKOPT = 54;

    private Sockets() {}

    /** Sets an integer socket option. Returns false if the kernel does not support it or the host is not Linux. */
    public static boolean setOption(int fd, int level, int name, int value) {
        if (!HostSystem.IS_LINUX) {
            return false;
        }
        ByteBuffer number = ByteBuffer.allocateDirect(Integer.BYTES)
                .order(ByteOrder.nativeOrder())
                .putInt(0, value);
        try {
            return Libc.C.syscall(SYS_SETSOCKOPT, fd, level, name, Libc.address(number), Integer.BYTES, 0) == 0;
        } finally {
            Reference.reachabilityFence(number);
        }
    }
}
