package dev.stardust.vm.machine;

import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.hypervisor.machine.KvmSupport;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.worker.qemu.QemuSupport;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps running and sleeping guests on their hypervisor when a restarted node finds other hypervisors, for example
 * because its KVM probe timed out, and when the VMM fails its self-test.
 * The choice of a hypervisor depends only on the VM and on the probes, so it is enough
 * to store the results of the probes under which a guest started. Thread-safe.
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
    private final Set<String> present = new HashSet<>();

    /** The choice for new guests. */
    private volatile HypervisorChoice current;

    private volatile Optional<String> vmmProblem = Optional.empty();
    private volatile Supplier<CompletionStage<Void>> selfTest = () -> CompletableFuture.completedStage(null);
    private volatile Predicate<String> leavesChoice = vm -> false;
    private boolean loaded;

    /** @param found the hypervisors that this node process has found */
    public HypervisorHistory(Path data, HypervisorChoice found) {
        file = data.resolve("hypervisors.json");
        current = found;
        choice = new HypervisorChoice(found.kvm(), found.qemu(), this::choiceOf);
    }

    private HypervisorChoice choiceOf(String vm) {
        // Read first: existing guests are entered in the map before this field changes.
        HypervisorChoice latest = current;
        return inherited.getOrDefault(vm, latest);
    }

    /**
     * Makes new Linux guests wait for the VMM's self-test.
     *
     * @param automatic whether the user has left the hypervisor of a VM to its host
     */
    public void follow(Supplier<CompletionStage<Void>> test, Predicate<String> automatic) {
        selfTest = test;
        leavesChoice = automatic;
    }

    /** Completes when the hypervisor of a VM's next guest can be chosen. */
    public CompletionStage<Void> decided(ResolvedSpec spec) {
        CompletionStage<Void> test = selfTest.get();
        return test.toCompletableFuture().isDone() || followsVerdict(spec)
                ? test
                : CompletableFuture.completedStage(null);
    }

    /** A cached boot and a migration write their hypervisor into the spec, but only saved memory depends on it. */
    private boolean followsVerdict(ResolvedSpec spec) {
        return StartSource.of(spec).isColdBoot()
                && (spec.hypervisor() == Hypervisor.AUTO
                        || (spec.hypervisor() == Hypervisor.KVM && leavesChoice.test(spec.name())))
                && HypervisorChoice.isLinux(spec);
    }

    /** Sets why new Linux guests must avoid Stardust's VMM. Existing guests keep their hypervisor. */
    public synchronized void vmmProblem(Optional<String> found) {
        if (found.isPresent() != vmmProblem.isPresent()) {
            present.forEach(vm -> inherited.putIfAbsent(vm, current));
            current = new HypervisorChoice(
                    found.map(why -> new KvmSupport(true, false, why)).orElse(choice.kvm()), choice.qemu());
            if (loaded) {
                save();
            }
        }
        vmmProblem = found;
    }

    /** Returns the choice that follows this history. */
    public HypervisorChoice choice() {
        return choice;
    }

    /** Call it once when the node starts, with the running and sleeping VMs. */
    public synchronized void load(Set<String> guests) {
        loaded = true;
        present.addAll(guests);
        try {
            if (Files.exists(file)) {
                Stored before = SealedJson.read(file, KIND, VERSION, Stored.class);
                for (String vm : guests) {
                    Probes probes = before.guests().getOrDefault(vm, before.node());
                    if (!probes.equals(Probes.of(current))) {
                        inherited.put(vm, probes.choice());
                    }
                }
            }
        } catch (IOException e) {
            LOG.warn("cannot read which hypervisors the existing guests use: {}", e.getMessage());
        }
        save();
    }

    /** Notes that a VM gets a new guest, which uses the hypervisors that are available now. Returns the spec to start. */
    public synchronized ResolvedSpec starting(ResolvedSpec stored) {
        ResolvedSpec spec = vmmProblem.isPresent() && followsVerdict(stored) ? stored.on(Hypervisor.AUTO) : stored;
        forget(spec.name());
        present.add(spec.name());
        vmmProblem
                .filter(why -> choice.preferred(spec) == Hypervisor.KVM && HypervisorChoice.isLinux(spec))
                .ifPresent(
                        why -> warnings.put(spec.name(), "warning: the guest may crash or lose data, because " + why));
        choice.fallbackWarning(spec).ifPresent(warning -> warnings.put(spec.name(), warning));
        return spec;
    }

    /** Notes that a VM no longer has a guest on this host. */
    public synchronized void forget(String vm) {
        warnings.remove(vm);
        present.remove(vm);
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
            SealedJson.write(file, KIND, VERSION, new Stored(Probes.of(current), guests));
        } catch (IOException e) {
            LOG.warn("cannot save {}: {}", file, e.getMessage());
        }
    }
}
