package dev.stardust.vm.guest;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.guest.agent.GuestAgent;
import dev.stardust.vm.guest.agent.GuestHotplug;
import dev.stardust.vm.spec.Hardware;
import dev.stardust.vm.state.ResolvedSpec;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Activates what a guest does not set up while it boots: memory on further NUMA nodes, and further network interfaces.
 */
final class GuestDevices {
    private static final Logger LOG = LoggerFactory.getLogger(GuestDevices.class);
    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    private GuestDevices() {}

    static boolean needsActivation(ResolvedSpec spec) {
        Hardware hardware = spec.extras().hardware();
        return hardware != null && (hasNumaMemory(hardware) || spec.networks().size() > 1);
    }

    private static boolean hasNumaMemory(Hardware hardware) {
        return hardware.layout().addedMib().stream().skip(1).anyMatch(mib -> mib > 0);
    }

    /** Never fails, and does not wait for a DHCP server: the guest can run without these devices. */
    static CompletionStage<Void> activate(GuestAgent agent, ResolvedSpec spec, GuestAddresses network) {
        List<CompletableFuture<Void>> awaited = new ArrayList<>();
        if (needsActivation(spec)) {
            GuestHotplug guest = new GuestHotplug(agent, TIMEOUT);
            if (hasNumaMemory(spec.extras().hardware())) {
                awaited.add(logged(
                        spec,
                        guest.prepare(GuestHotplug.Driver.MEMORY)
                                .thenCompose(loaded -> guest.awaitMemory(
                                        spec.extras().hardware().layout().addedBytes()))));
            }
            network.further().forEach((mac, address) -> {
                CompletableFuture<Void> configured = logged(spec, guest.configureNetwork(mac, address));
                if (!address.equals(GuestAddresses.DHCP)) {
                    awaited.add(configured);
                }
            });
        }
        return CompletableFuture.allOf(awaited.toArray(CompletableFuture[]::new));
    }

    private static CompletableFuture<Void> logged(ResolvedSpec spec, CompletionStage<Void> work) {
        return work.toCompletableFuture().exceptionally(failure -> {
            LOG.warn("cannot activate a device in VM {}: {}", spec.name(), Causes.text(failure));
            return null;
        });
    }
}
