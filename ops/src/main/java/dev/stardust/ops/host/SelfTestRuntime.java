package dev.stardust.ops.host;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.ops.setup.launch.ProductVersion;
import dev.stardust.vm.host.service.HostServices;
import dev.stardust.vm.host.service.Hypervisors;
import dev.stardust.vm.machine.selftest.SelfTestResult;
import dev.stardust.vm.machine.selftest.VmmSelfTest;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.KernelEntry;
import dev.stardust.vm.state.Kernels;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.worker.client.WorkerSettings;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Connects the VMM's self-test to a node: to its choice of hypervisors, and to its entry in the cluster state. */
public final class SelfTestRuntime implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(SelfTestRuntime.class);
    private static final long INTERVAL_MS = 10_000;

    private final Lane lane = Background.shared().lane("self-test-watch");
    private final StateCache stateCache;
    private final String hostId;
    private final VmmSelfTest test;
    private volatile Optional<String> vmmProblem = Optional.empty();
    private volatile boolean started;

    public SelfTestRuntime(String hostId, Path data, StateCache stateCache, HostServices host, WorkerSettings workers)
            throws IOException {
        this.stateCache = stateCache;
        this.hostId = hostId;
        test = VmmSelfTest.open(data, ProductVersion.text(), workers, host.requests(), this::defaultKernel, found -> {
            host.history().vmmProblem(found);
            vmmProblem = found;
            found.ifPresent(LOG::warn);
            if (started) {
                publish();
            }
        });
        host.history().follow(test::ensure, vm -> stateCache
                .now()
                .find(Kind.VMS, vm)
                .filter(entry -> entry.spec().hypervisor() == Hypervisor.AUTO)
                .isPresent());
    }

    /** Only a node that would choose Stardust's VMM for Linux by itself runs the test. */
    public static boolean applies(Hypervisor configured, Hypervisors found) {
        return configured == Hypervisor.AUTO && found.kvm().linux() && !VmmSelfTest.LIMIT.isZero();
    }

    private Optional<KernelEntry> defaultKernel() {
        Kernels kernels = stateCache.now().kernels();
        return Optional.ofNullable(kernels.standard()).map(kernels.byName()::get);
    }

    /** Call it once the host is registered and can fetch chunks. The default kernel may be imported at any later time. */
    public void start() {
        started = true;
        lane.every(0, INTERVAL_MS, "checking the self-test of the VMM", () -> {
            test.ensure();
            publish();
        });
    }

    /** Also starts a test that is due, so that {@code stardust up} does not wait for the next interval. */
    public SelfTestResult result() {
        test.ensure();
        return test.result();
    }

    public Optional<String> vmmProblem() {
        return vmmProblem;
    }

    private void publish() {
        if (update(stateCache.now()).then().isEmpty()) {
            return;
        }
        stateCache
                .change("publishing the result of the self-test", this::update)
                .exceptionally(failure -> {
                    LOG.info("cannot publish the result of the self-test yet: {}", Causes.text(failure));
                    return null;
                });
    }

    private Change<Void> update(ClusterState state) {
        String wanted = vmmProblem.orElse(null);
        return new Change<>(
                List.of(state.unchanged(Kind.HOSTS, hostId)),
                state.find(Kind.HOSTS, hostId)
                        .filter(host -> !Objects.equals(host.vmmProblem(), wanted))
                        .map(host -> List.of(Kind.HOSTS.put(hostId, host.withVmmProblem(wanted))))
                        .orElse(List.of()),
                null);
    }

    @Override
    public void close() {
        lane.shutdownNow();
        test.close();
    }
}
