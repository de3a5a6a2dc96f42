package dev.stardust.vm.machine.selftest;

import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.hypervisor.libc.HostFacts;
import dev.stardust.vm.machine.KernelCommandLine;
import dev.stardust.vm.machine.MachineRequests;
import dev.stardust.vm.machine.selftest.SelfTestState.Platform;
import dev.stardust.vm.machine.selftest.SelfTestState.Verdict;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.state.KernelEntry;
import dev.stardust.vm.worker.client.WorkerSettings;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the self-test in the background until {@link SelfTestState} has a verdict, and stores that verdict. Thread-safe.
 */
public final class VmmSelfTest implements AutoCloseable {
    /** The time for one attempt. Zero turns the test off. */
    public static final Duration LIMIT = Duration.ofSeconds(Long.getLong("stardust.selftest.limit.s", 20));

    private static final Logger LOG = LoggerFactory.getLogger(VmmSelfTest.class);
    private static final String KIND = "self-test";
    private static final int VERSION = 1;
    private static final RetryPolicy RETRY =
            RetryPolicy.every(Duration.ofMinutes(1)).doublingTo(Duration.ofHours(1));

    /** Covers two attempts that hang. */
    private static final Duration GUEST_WAIT = LIMIT.multipliedBy(2).plusSeconds(5);

    interface Runner {
        Attempt run(KernelEntry kernel) throws IOException, InterruptedException;
    }

    private final Lane lane = Background.shared().lane("self-test");
    private final Path file;
    private final Supplier<Optional<KernelEntry>> kernels;
    private final Runner runner;
    private final Consumer<Optional<String>> listener;
    private volatile SelfTestState state;
    private int retries;

    /** Completes when guests need not wait any longer. Null unless an attempt is running or scheduled. */
    private CompletableFuture<Void> pending;

    VmmSelfTest(
            Path file,
            Platform platform,
            Supplier<Optional<KernelEntry>> kernels,
            Runner runner,
            Consumer<Optional<String>> listener) {
        this.file = file;
        this.kernels = kernels;
        this.runner = runner;
        this.listener = listener;
        state = new SelfTestState(platform, load(file), null);
        listener.accept(state.problem());
    }

    /**
     * Reads the stored verdict.
     *
     * @param kernels returns the cluster's default kernel
     * @param listener receives the VMM's problem, now and after each attempt
     */
    public static VmmSelfTest open(
            Path data,
            String version,
            WorkerSettings workers,
            MachineRequests requests,
            Supplier<Optional<KernelEntry>> kernels,
            Consumer<Optional<String>> listener)
            throws IOException {
        // Debian keeps a kernel's release across some updates, but not its build.
        String hostKernel = System.getProperty("os.version") + " "
                + Files.readAllLines(Path.of("/proc/sys/kernel/version")).get(0);
        Runner runner = kernel -> {
            Path directory = DataLayout.temporary(data).resolve(KIND).toAbsolutePath();
            FileTree.delete(directory);
            try {
                requests.copyBootFiles(kernel, Files.createDirectories(directory));
                return SelfTestProcess.run(workers, directory, KernelCommandLine.NODE_PARAMETERS, LIMIT);
            } finally {
                FileTree.delete(directory);
            }
        };
        return new VmmSelfTest(
                DataLayout.selfTest(data),
                new Platform(HostFacts.HERE.processor(), hostKernel, version),
                kernels,
                runner,
                listener);
    }

    private static Verdict load(Path file) {
        try {
            return Files.exists(file) ? SealedJson.read(file, KIND, VERSION, Verdict.class) : null;
        } catch (IOException e) {
            LOG.warn("cannot read the result of the VMM's self-test, so the test runs again: {}", e.getMessage());
            return null;
        }
    }

    /** Starts the test if it is due. Completes when new Linux guests may start, and never fails. Does not block. */
    public synchronized CompletionStage<Void> ensure() {
        if (pending == null && due().isPresent() && lane.offer(this::test)) {
            pending =
                    new CompletableFuture<Void>().completeOnTimeout(null, GUEST_WAIT.toMillis(), TimeUnit.MILLISECONDS);
        }
        return pending == null ? CompletableFuture.completedStage(null) : pending;
    }

    private Optional<KernelEntry> due() {
        return kernels.get().filter(kernel -> !state.isDecided(idOf(kernel)));
    }

    /** A kernel that was first imported without its modules gets another test. */
    private static String idOf(KernelEntry kernel) {
        return kernel.image().manifest()
                + (kernel.modules() == null ? "" : " " + kernel.modules().manifest());
    }

    private void test() {
        try {
            for (Optional<KernelEntry> kernel = due();
                    kernel.isPresent();
                    kernel = state.delaysGuests() ? due() : Optional.empty()) {
                record(attempt(kernel.get()), kernel.get());
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return;
        }
        CompletableFuture<Void> waiting;
        synchronized (this) {
            waiting = pending;
            if (due().isEmpty()) {
                pending = null;
            } else {
                lane.after(RETRY.delay(++retries).toMillis(), this::test);
            }
        }
        waiting.complete(null);
    }

    private Attempt attempt(KernelEntry kernel) throws InterruptedException {
        try {
            return runner.run(kernel);
        } catch (IOException | RuntimeException e) {
            return new Attempt(Attempt.Outcome.INCONCLUSIVE, "cannot run the test: " + Causes.text(e), "");
        }
    }

    private void record(Attempt attempt, KernelEntry kernel) {
        LOG.info("self-test of the VMM with Linux {}: {}: {}", kernel.version(), attempt.outcome(), attempt.detail());
        SelfTestState next = state.after(attempt, idOf(kernel));
        listener.accept(next.problem());
        if (next.undecided() == null) {
            try {
                SealedJson.write(file, KIND, VERSION, next.verdict());
            } catch (IOException e) {
                LOG.warn("cannot save {}, so the next node process repeats the test: {}", file, e.getMessage());
            }
        }
        state = next;
    }

    public SelfTestResult result() {
        return state.result(kernels.get().map(VmmSelfTest::idOf).orElse(null));
    }

    @Override
    public void close() {
        lane.shutdownNow();
    }
}
