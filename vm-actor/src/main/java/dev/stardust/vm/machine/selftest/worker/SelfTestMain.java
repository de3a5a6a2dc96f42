package dev.stardust.vm.machine.selftest.worker;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.hypervisor.kvm.KvmSystem;
import dev.stardust.hypervisor.machine.DevicePart;
import dev.stardust.hypervisor.machine.KvmMachine;
import dev.stardust.hypervisor.machine.MachineSpec;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.virtio.net.NetDevice;
import dev.stardust.hypervisor.virtio.net.NetSettings;
import dev.stardust.vm.worker.server.WorkerRuntime;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.agrona.UnsafeApi;

/**
 * The process of the self-test. It boots Linux, moves the guest to a second machine, and prints a {@link Transcript}.
 * The guest makes the checks (selftest.c), and the node enforces the time limit.
 */
public final class SelfTestMain {
    private static final int MEMORY_MIB = 256;
    private static final int VCPUS = 2;
    private static final NetSettings CARD = new NetSettings(new byte[] {2, 0, 0, 0, 0, 1}, 1500);

    /** The first round after a restore may have made its checks before the save, and so may a line in the serial port's buffer. */
    private static final int ROUNDS = 3;

    private final ScratchDisk disk = new ScratchDisk();
    private final Path console;

    private SelfTestMain(Path console) {
        this.console = console;
    }

    /** Takes the directory with the files {@code kernel} and {@code initrd}, and further kernel parameters */
    public static void main(String[] args) {
        Path directory = Path.of(args[0]);
        Background.shared().run("node-watch", SelfTestMain::exitWithNode);
        try {
            WorkerRuntime.confineHelper();
            new SelfTestMain(directory.resolve(Transcript.CONSOLE_FILE))
                    .run(
                            new BootSpec(
                                    directory.resolve("kernel"),
                                    directory.resolve("initrd"),
                                    "console=ttyS0 quiet panic=-1 stardust.selftest " + args[1],
                                    BootSpec.Protocol.AUTO),
                            offeredVectors(args[1]));
        } catch (IOException | RuntimeException e) {
            finish(Transcript.ERROR, Causes.text(e));
        }
    }

    private static void exitWithNode() {
        try {
            System.in.transferTo(OutputStream.nullOutputStream());
        } catch (IOException e) {
            // A broken pipe also means that the node has exited.
        }
        Runtime.getRuntime().halt(1);
    }

    private void run(BootSpec boot, String vectors) throws IOException {
        print(Transcript.STAGE, "during the boot");
        KvmMachine first = create(boot);
        runRounds(first);

        print(Transcript.STAGE, "during a save and restore");
        first.pause().toCompletableFuture().join();
        MachineState state = first.saveState().toCompletableFuture().join();
        KvmMachine second = create(null);
        DirtyBitmap touched = DirtyBitmap.forBytes(first.memory().sizeBytes());
        first.memory().addTouched(touched);
        touched.forEachRun((page, count) -> UnsafeApi.copyMemory(
                first.memory().address() + (page << DirtyBitmap.PAGE_SHIFT),
                second.memory().address() + (page << DirtyBitmap.PAGE_SHIFT),
                count << DirtyBitmap.PAGE_SHIFT));
        first.destroy().toCompletableFuture().join();
        second.restoreState(state);

        print(Transcript.STAGE, "after a restore");
        runRounds(second);
        String used = Transcript.read(console).last(Transcript.VECTORS).orElse("no");
        if (!used.equals(vectors)) {
            // Linux turns XSAVE off if CPUID describes it inconsistently.
            finish(Transcript.FAILED, "Linux used " + used + " registers, but the VMM offers " + vectors);
        }
        finish(Transcript.PASSED, used);
    }

    private static String offeredVectors(String kernelParameters) {
        Set<String> features = List.of(kernelParameters.split(" ")).contains("noxsave")
                ? Set.of()
                : KvmSystem.shared().offeredFeatures().names();
        return features.contains("avx512f") ? "AVX-512" : features.contains("avx") ? "AVX" : "SSE";
    }

    private KvmMachine create(BootSpec boot) {
        MachineSpec spec = MachineSpec.of("self-test", MEMORY_MIB, console)
                .withCpus(VCPUS, CpuTemplate.HOST)
                .withDisks(List.of(new MachineSpec.Disk("self-test", false)))
                .withBoot(boot);
        return KvmMachine.create(
                spec,
                List.of(disk),
                List.of(new DevicePart("net", new NetDevice(new EchoNetwork(), CARD))),
                status -> {});
    }

    private void runRounds(KvmMachine machine) throws IOException {
        int earlier = Transcript.read(console).values(Transcript.ROUND).size();
        machine.resume().toCompletableFuture().join();
        RetryPolicy.POLL.await(() -> {
            MachineStatus status = machine.statusNow();
            Transcript guest = Transcript.read(console);
            guest.last(Transcript.FAILED).ifPresent(check -> finish(Transcript.FAILED, check));
            if (status.phase() != MachineStatus.Phase.RUNNING) {
                throw new IOException("the machine stopped: " + status.reason());
            }
            List<String> rounds =
                    guest.values(Transcript.ROUND).stream().skip(earlier).toList();
            return IntStream.range(0, VCPUS)
                    .allMatch(cpu -> Collections.frequency(rounds, Integer.toString(cpu)) >= ROUNDS);
        });
    }

    private static void print(String key, String value) {
        System.out.println(Transcript.line(key, value));
        System.out.flush();
    }

    /** Halts, so that a thread that is stuck in KVM cannot delay the result. */
    private static void finish(String key, String value) {
        print(key, value);
        Runtime.getRuntime().halt(0);
    }
}
