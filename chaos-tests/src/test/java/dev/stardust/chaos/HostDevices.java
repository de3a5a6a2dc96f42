package dev.stardust.chaos;

import static org.junit.jupiter.api.Assumptions.assumeFalse;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;

/**
 * Decides whether this host has a device that a test needs. It does not use the product's own checks, because a fault
 * in those would then skip the tests that should find it.
 */
public final class HostDevices {
    private HostDevices() {}

    /** Counts the test as not run here unless nodes may use KVM. */
    public static void assumeKvm() {
        assumeFalse(
                "qemu".equals(System.getenv("STARDUST_HYPERVISOR")), "not run here: --hypervisor qemu disables KVM");
        assumeTrue(canOpen("/dev/kvm"), "not run here: cannot open /dev/kvm");
    }

    /** Counts the test as not run here unless memory can be loaded lazily. */
    public static void assumeUserfaultfd() {
        assumeTrue(hasUserfaultfd(), "not run here: lazy loading needs access to /dev/userfaultfd");
    }

    public static boolean hasUserfaultfd() {
        return canOpen("/dev/userfaultfd");
    }

    private static boolean canOpen(String device) {
        try {
            FileChannel.open(Path.of(device), StandardOpenOption.READ, StandardOpenOption.WRITE)
                    .close();
            return true;
        } catch (IOException e) {
            return false;
        }
    }
}
