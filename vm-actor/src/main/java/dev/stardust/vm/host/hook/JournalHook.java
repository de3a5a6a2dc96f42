package dev.stardust.vm.host.hook;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.host.service.HostServices;
import dev.stardust.vm.host.service.VmHook;
import dev.stardust.vm.machine.Preparation;
import dev.stardust.vm.state.ResolvedSpec;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** Copies the logs of the VMs that ask for it to the host's journal. */
final class JournalHook implements VmHook {
    private static final long POLL_MS = 200;

    /** The output just before a migration's end may be sent twice, but none is lost. */
    private static final long OVERLAP_MS = 1_000;

    private final HostServices host;
    private final Lane lane = Background.shared().lane("journal");
    private final Path socket = Path.of(System.getProperty("stardust.journal.socket", "/run/systemd/journal/socket"));
    private final Map<String, String> problems = new ConcurrentHashMap<>();

    // Confined to the lane.
    private final Map<String, JournalForwarder> forwarders = new HashMap<>();
    private final Set<String> incoming = new HashSet<>();
    private boolean polling;

    JournalHook(HostServices host) {
        this.host = host;
    }

    @Override
    public void prepare(Preparation machine) {
        if (isWanted(machine.spec) && !Files.exists(socket)) {
            problems.put(
                    machine.spec.name(),
                    "its output does not reach the journal, because systemd-journald does not run on its host");
        } else {
            problems.remove(machine.spec.name());
        }
    }

    @Override
    public String warning(String vm) {
        return problems.getOrDefault(vm, "");
    }

    @Override
    public void deleted(String vm) {
        problems.remove(vm);
    }

    private static boolean isWanted(ResolvedSpec vm) {
        return vm.extras().log() != null && vm.extras().log().journal();
    }

    @Override
    public void statusChanged(ResolvedSpec spec, VmView vm) {
        if (isWanted(spec)) {
            lane.execute(() -> follow(spec, vm));
        }
    }

    private void follow(ResolvedSpec spec, VmView vm) {
        String name = vm.name();
        if (vm.in(VmState.INCOMING)) {
            incoming.add(name);
        } else if (vm.in(VmState.RUNNING, VmState.STOPPING, VmState.OUTGOING, VmState.PAUSED)) {
            Long sinceMs = incoming.remove(name) ? vm.sinceMs() - OVERLAP_MS : null;
            forwarders.computeIfAbsent(
                    name,
                    key -> new JournalForwarder(
                            socket,
                            host.disks().directories().serialLog(name),
                            spec.extras().log().sizeMib() << 20,
                            name,
                            host.policies().deploymentOf(name),
                            sinceMs));
            if (!polling) {
                poll();
            }
        } else {
            incoming.remove(name);
            Optional.ofNullable(forwarders.remove(name)).ifPresent(JournalForwarder::close);
        }
    }

    private void poll() {
        forwarders.values().removeIf(forwarder -> !forwarder.sendNew());
        polling = !forwarders.isEmpty();
        if (polling) {
            lane.after(POLL_MS, this::poll);
        }
    }
}
