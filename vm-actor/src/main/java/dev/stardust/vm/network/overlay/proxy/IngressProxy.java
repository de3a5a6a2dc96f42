package dev.stardust.vm.network.overlay.proxy;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.network.NetworkNamespace;
import dev.stardust.vm.spec.network.NetworkException;
import dev.stardust.vm.state.CertificateKeys;
import dev.stardust.vm.state.RouterEntry;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes a router's proxy follow a plan, and restarts it if it has exited. It has a lane of its own, so that many
 * certificates do not delay a migration. Thread-safe.
 */
public final class IngressProxy {
    private static final Logger LOG = LoggerFactory.getLogger(IngressProxy.class);

    private final ProxyFiles files;
    private final Runnable reported;
    private final Lane lane = Background.shared().lane("ingress-proxy");
    private final AtomicBoolean queued = new AtomicBoolean();
    private volatile ProxyPlan wanted;
    private volatile RouterEntry.Proxy report;

    // Guarded by this.
    private final ProxyProcess process;
    private final ProxyMaps maps;
    private final ProxyCertificates certificates;
    private ProxyPlan applied;
    private boolean startFailed;
    private boolean closed;

    /** @param reported called when {@link #report} has changed; must not block */
    public IngressProxy(Path directory, NetworkNamespace router, CertificateKeys keys, Runnable reported) {
        this.reported = reported;
        files = new ProxyFiles(directory);
        process = new ProxyProcess(files, router);
        maps = new ProxyMaps(files);
        certificates = new ProxyCertificates(files, keys);
    }

    /**
     * Requests an update, and returns at once.
     *
     * @param plan null to stop the proxy
     */
    public void follow(ProxyPlan plan) {
        wanted = plan;
        if (!queued.getAndSet(true)) {
            lane.offer(this::update);
        }
    }

    /** Returns the result of the last update; empty before the first, and while the ingress is disabled. */
    public Optional<RouterEntry.Proxy> report() {
        return Optional.ofNullable(report);
    }

    private synchronized void update() {
        queued.set(false);
        ProxyPlan plan = wanted;
        if (closed) {
            return;
        }
        RouterEntry.Proxy result;
        try {
            result = apply(plan);
        } catch (IOException | NetworkException | IllegalArgumentException e) {
            applied = null;
            result = new RouterEntry.Proxy("cannot run the proxy: " + Causes.text(e), null, null);
        }
        if (!Objects.equals(result, report)) {
            if (result != null && result.problem() != null) {
                LOG.warn("the ingress has a problem on this host: {}", result.problem());
            }
            report = result;
            reported.run();
        }
    }

    private RouterEntry.Proxy apply(ProxyPlan plan) throws IOException {
        if (plan == null) {
            applied = null;
            ProxyProcess.remove(files);
            return null;
        }
        if (!process.isCurrent()) {
            start(plan);
        } else if (plan.equals(applied)) {
            return report;
        }
        maps.apply(plan);
        Map<String, String> failures = certificates.apply(plan);
        applied = failures.isEmpty() ? plan : null;
        Map<String, String> serials = new HashMap<>();
        plan.certificates().forEach((id, certificate) -> serials.put(id, certificate.serial()));
        serials.keySet().removeAll(failures.keySet());
        String problem = failures.entrySet().stream()
                .findFirst()
                .map(failure -> "cannot load the certificate " + failure.getKey() + ": " + failure.getValue())
                .orElse(null);
        return new RouterEntry.Proxy(problem, plan.thumbprint(), RouterEntry.Proxy.digest(serials));
    }

    private void start(ProxyPlan plan) throws IOException {
        Path program = ProxyProcess.program()
                .orElseThrow(() -> new IOException(
                        "haproxy is missing. Install the package haproxy, and make sure that /usr/sbin is in PATH"));
        files.create();
        maps.prepare(plan);
        certificates.prepare(!startFailed);
        startFailed = true;
        process.start(program);
        startFailed = false;
    }

    /** Returns the counters of each route; none while no proxy runs. Blocks. */
    public List<RouteCounts> counts() throws IOException {
        ProxyPlan plan = wanted;
        RouterEntry.Proxy last = report;
        return plan == null || last == null || last.certificates() == null
                ? List.of()
                : RouteCounts.read(new ControlSocket(files.control()), plan.routes());
    }

    /** Waits for a running update, and ignores further ones. The proxy keeps running. */
    public synchronized void close() {
        closed = true;
        lane.shutdown();
    }

    /** Stops the proxy that has its files in this directory, if there is one, and removes the files. */
    public static void remove(Path directory) throws IOException {
        ProxyProcess.remove(new ProxyFiles(directory));
    }
}
