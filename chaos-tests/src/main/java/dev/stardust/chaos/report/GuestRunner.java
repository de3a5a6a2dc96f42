package dev.stardust.chaos.report;

import dev.stardust.chaos.ToolException;
import dev.stardust.hypervisor.machine.KvmProof;
import dev.stardust.hypervisor.machine.KvmSupport;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.worker.client.WorkerSettings;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Detects whether guests run on KVM or on QEMU on this host. It uses the same probe as a node, and respects {@code
 * --hypervisor}.
 */
public final class GuestRunner {
    private static KvmSupport kvm;

    private GuestRunner() {}

    /** Returns the capabilities of this host's KVM. The probe runs once. */
    public static synchronized KvmSupport kvm() {
        if (kvm == null) {
            String allowed = System.getenv().getOrDefault("STARDUST_HYPERVISOR", Hypervisor.AUTO.label());
            kvm = allowed.equals(Hypervisor.QEMU.label()) ? KvmSupport.none("--hypervisor qemu disables KVM") : ask();
        }
        return kvm;
    }

    private static KvmSupport ask() {
        try {
            Path directory = Files.createTempDirectory("stardust-kvm-");
            try {
                return KvmProof.run(
                        directory, WorkerSettings.DEFAULT_JAVA_OPTIONS, System.getProperty("java.class.path"));
            } finally {
                Files.delete(directory);
            }
        } catch (IOException e) {
            throw new UncheckedIOException("cannot test whether KVM works", e);
        }
    }

    /** Names the hypervisor, for reports. */
    static String text() {
        return kvm().usable() ? "KVM" : "QEMU with software emulation";
    }

    /**
     * Fails unless KVM can run guests.
     *
     * @param what names the measurement in the error message
     * @param instead advice to append to the message, or empty
     * @throws ToolException with exit code REFUSED
     */
    public static void requireKvm(String what, String instead) {
        if (!kvm().usable()) {
            throw new ToolException(
                    ToolException.REFUSED,
                    "measuring " + what + " needs KVM, which cannot run guests on this host: " + kvm().why() + instead);
        }
    }
}
