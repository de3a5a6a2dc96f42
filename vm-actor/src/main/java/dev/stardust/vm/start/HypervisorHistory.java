package dev.stardust.vm.start;

import dev.stardust.chunk.file.SealedJson;
import dev.stardust.hypervisor.machine.KvmSupport;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.qemu.Accelerator;
import dev.stardust.vm.qemu.QemuSupport;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps running and sleeping guests on their hypervisor when a restarted node finds other hypervisors, for example
 * because its KVM probe timed out. The choice of a hypervisor depends only on the VM and on the probes, so it is enough
 * to store the results of the probes under which a guest started. Thread-safe.
 *
 * <p>Internal: not part of the supported API.
 */
public final class HypervisorHistory {
    private static final Logger LOG = LoggerFactory.getLogger(HypervisorHistory.class);
    private static final String KIND = "hypervisors";
    private static final int VERSION = 1;

    /** The results of a node's probes. */
    record Probes(boolean kvm, boolean linuxOnKvm, boolean qemu, Accelerator accelerator) {
        static Probes of(HypervisorChoice found) {
            return new Probes(
                    found.kvm().usable(),
                    found.kvm().linux(),
                    found.qemu().usable(),
                    found.qemu().accelerator());
        }

        HypervisorChoice choice() {
            return new HypervisorChoice(new KvmSupport(kvm, linuxOnKvm, ""), new QemuSupport(qemu, accelerator, ""));
        }
    }

    /** @param guests the VMs that started under other results than {@code node} */
    record Stored(Probes node, Map<String, Probes> guests) {}

    private final Path file;
    private final Map<String, HypervisorChoice> inherited = new ConcurrentHashMap<>();
    private final Map<String, String> warnings = new ConcurrentHashMap<>();
    private final HypervisorChoice choice;

    /** @param found the hypervisors that this node process has found */
    public HypervisorHistory(Path data, HypervisorChoice found) {
        file = data.resolve("hypervisors.json");
        choice = new HypervisorChoice(found.kvm(), found.qemu(), inherited);
    }

    /** Returns the choice that follows this history. */
    public HypervisorChoice choice() {
        return choice;
    }

    /** Call it once when the node starts, with the running and sleeping VMs. */
    public synchronized void load(Set<String> guests) {
        try {
            if (Files.exists(file)) {
                Stored before = SealedJson.read(file, KIND, VERSION, Stored.class);
                for (String vm : guests) {
                    Probes probes = before.guests().getOrDefault(vm, before.node());
                    if (!probes.equals(Probes.of(choice))) {
                        inherited.put(vm, probes.choice());
                    }
                }
            }
        } catch (IOException e) {
            LOG.warn("cannot read which hypervisors the existing guests use: {}", e.getMessage());
        }
        save();
    }

    /** Notes that a VM gets a new guest, which uses the hypervisors that are available now. */
    public void starting(ResolvedSpec spec) {
        forget(spec.name());
        choice.fallbackWarning(spec).ifPresent(warning -> warnings.put(spec.name(), warning));
    }

    /** Notes that a VM no longer has a guest on this host. */
    public synchronized void forget(String vm) {
        warnings.remove(vm);
        if (inherited.remove(vm) != null) {
            save();
        }
    }

    /** Returns why a VM is not on the hypervisor that it would normally get, or an empty string. */
    public String warning(String vm) {
        return warnings.getOrDefault(vm, "");
    }

    private void save() {
        Map<String, Probes> guests = new TreeMap<>();
        inherited.forEach((vm, earlier) -> guests.put(vm, Probes.of(earlier)));
        try {
            SealedJson.write(file, KIND, VERSION, new Stored(Probes.of(choice), guests));
        } catch (IOException e) {
            LOG.warn("cannot save {}: {}", file, e.getMessage());
        }
    }
}
