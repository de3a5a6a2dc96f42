package dev.stardust.vm.worker.qemu;

import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.sandbox.Syscall;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/** Checks, independently of the product, whether this kernel can track a process's writes. */
public final class KernelWrites {
    private static final long USER_MODE_ONLY = 1;
    private static final long UFFDIO_API = 0xC018_AA3FL;
    private static final long API = 0xAA;
    private static final long FEATURE_WP_ASYNC = 1 << 15;

    private KernelWrites() {}

    public static boolean areTold() {
        int fd = (int) Libc.C.syscall(Syscall.USERFAULTFD.number(), USER_MODE_ONLY, 0, 0, 0, 0, 0);
        if (fd < 0) {
            return false;
        }
        ByteBuffer api = ByteBuffer.allocateDirect(3 * Long.BYTES)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putLong(API);
        Libc.C.ioctl(fd, UFFDIO_API, Libc.address(api));
        Libc.C.close(fd);
        return (api.getLong(Long.BYTES) & FEATURE_WP_ASYNC) != 0;
    }
}
