package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.hypervisor.kvm.KvmSystem;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.hypervisor.platform.SerialLogTimes;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * The result of probing whether this host's KVM can run guests.
 *
 * @param usable whether KVM can run any guest
 * @param linux whether KVM can run Linux; a KVM that emulates kernel-mode code may lack instructions that Linux
 *     needs
 * @param why the reason if either flag is false, otherwise empty
 * @param lacks the CPU levels that this host cannot offer to guests
 * @param timedOut whether the probe timed out, which may be due to the host's load
 */
public record KvmSupport(boolean usable, boolean linux, String why, List<CpuTemplate> lacks, boolean timedOut) {
    private static final long LIMIT_MS = 5_000;
    private static final long POLL_INTERVAL_MS = 2;

    /** Executes kernel-mode instructions that Linux needs (see src/probe). */
    private static final Guest PROBE = new Guest("probe.elf", 4, "", "ok\n");

    private static final Guest TEST_GUEST = new Guest("test-guest.elf", 16, "disk_read=0 rate_mibs=0", "\nready\n");

    /** A probe guest and the serial output that it prints on success. */
    private record Guest(String kernel, int memoryMib, String arguments, String says) {
        Path logIn(Path directory) {
            return directory.resolve(kernel + ".log");
        }
    }

    /** Why a probe guest failed. */
    private record Failure(String why, boolean timedOut) {}

    /** Creates the result of a probe that finished in time. */
    public KvmSupport(boolean usable, boolean linux, String why, List<CpuTemplate> lacks) {
        this(usable, linux, why, lacks, false);
    }

    /** Creates a result with no missing CPU levels. */
    public KvmSupport(boolean usable, boolean linux, String why) {
        this(usable, linux, why, List.of());
    }

    /** Returns the result for a host whose KVM is unusable. */
    public static KvmSupport none(String why) {
        return new KvmSupport(false, false, why);
    }

    /** Returns a warning if the probe timed out, so that KVM may work after all. */
    public Optional<String> timeoutWarning() {
        return timedOut
                ? Optional.of(why + ". The host may be overloaded, or its KVM hangs. This node runs no "
                        + (usable ? "Linux guests" : "guests")
                        + " on KVM until it restarts. Restart the node when the host is less busy")
                : Optional.empty();
    }

    /**
     * Probes KVM by running one or two small guests. Blocks, usually for a few milliseconds.
     *
     * @param directory an existing directory for temporary files
     */
    public static KvmSupport find(Path directory) {
        try {
            List<CpuTemplate> lacks = CpuTemplate.lackedBy(KvmSystem.shared().supportedCpuid());
            Failure failure = run(PROBE, directory);
            if (failure == null) {
                return new KvmSupport(true, true, "", lacks);
            }
            Failure worse = run(TEST_GUEST, directory);
            return worse == null
                    ? new KvmSupport(
                            true,
                            false,
                            "this host's KVM cannot run instructions that the Linux kernel needs: " + failure.why,
                            lacks,
                            failure.timedOut)
                    : new KvmSupport(
                            false,
                            false,
                            "this host's KVM cannot run even a minimal test guest: " + worse.why,
                            List.of(),
                            worse.timedOut);
        } catch (IOException e) {
            return none("cannot start the guest that probes KVM: " + e);
        } catch (RuntimeException e) {
            return none(e.getMessage());
        }
    }

    /** Runs a probe guest. Returns null on success. */
    private static Failure run(Guest guest, Path directory) throws IOException {
        Path kernel = directory.resolve(guest.kernel);
        Path log = guest.logIn(directory);
        try (InputStream in = KvmSupport.class.getResourceAsStream("/dev/stardust/hypervisor/guest/" + guest.kernel)) {
            Files.copy(in, kernel, StandardCopyOption.REPLACE_EXISTING);
            MachineSpec spec =
                    MachineSpec.of("probe", guest.memoryMib, log).withBoot(BootSpec.of(kernel, guest.arguments));
            KvmMachine machine = KvmMachine.create(spec, List.of(), status -> {});
            try {
                machine.resume().toCompletableFuture().join();
                return await(machine, log, guest.says);
            } finally {
                machine.destroy().toCompletableFuture().join();
            }
        } finally {
            removeFiles(directory);
        }
    }

    /** Removes the files that {@link #find} creates, and no others. */
    static void removeFiles(Path directory) throws IOException {
        for (Guest guest : List.of(PROBE, TEST_GUEST)) {
            Files.deleteIfExists(directory.resolve(guest.kernel));
            Files.deleteIfExists(guest.logIn(directory));
            Files.deleteIfExists(new SerialLogTimes(guest.logIn(directory)).file());
        }
    }

    private static Failure await(KvmMachine machine, Path log, String says) throws IOException {
        long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(LIMIT_MS);
        while (System.nanoTime() < deadline) {
            MachineStatus status = machine.statusNow();
            if (Files.exists(log) && Files.readString(log).endsWith(says)) {
                return null;
            }
            if (status.phase() == Phase.ENDED || status.phase() == Phase.FAILED) {
                return new Failure(status.reason(), false);
            }
            try {
                Thread.sleep(POLL_INTERVAL_MS);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new IOException("interrupted", e);
            }
        }
        return new Failure("the probe's guest timed out after " + LIMIT_MS + " ms", true);
    }
}
