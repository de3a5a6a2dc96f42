package dev.stardust.vm.host.hook;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.background.BlockingTasks.Step;
import dev.stardust.vm.guest.GuestStatus;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.host.service.GuestHandler;
import dev.stardust.vm.host.service.HostServices;
import dev.stardust.vm.host.service.VmHook;
import dev.stardust.vm.machine.Preparation;
import dev.stardust.vm.network.overlay.ClusterNetwork;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.spec.network.NetworkException;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Function;

/** A VM's port on the cluster network, which exists while the VM has a guest, and whether the VM is in service. */
record ClusterNetworkHook(HostServices host) implements VmHook {
    /** The field of a migration's offer with the addresses that the VM's egress names have resolved to. */
    private static final String RESOLVED = "resolvedAddresses";

    private Optional<ClusterNetwork> network() {
        return host.networks().cluster();
    }

    private Optional<ClusterNetwork> networkOf(ResolvedSpec vm) {
        return vm.clusterInterface().flatMap(member -> network());
    }

    private CompletionStage<Void> inBackground(ResolvedSpec vm, Consumer<ClusterNetwork> work) {
        return networkOf(vm)
                .map(network -> host.networks().waiting().run(() -> work.accept(network)))
                .orElseGet(() -> CompletableFuture.completedStage(null));
    }

    private void attach(ClusterNetwork network, ResolvedSpec vm) {
        network.attach(vm, !host.hypervisors().choose(vm).has(Capability.TAKES_VETH));
    }

    /** A busy port fails the start only on a VM's first host. After a failover, the other hosts still publish it. */
    @Override
    public CompletionStage<RemoteMachine> start(Start start, Function<Start, CompletionStage<RemoteMachine>> next) {
        VmRecord vm = start.vm();
        return inBackground(vm.spec(), network -> {
                    if (!start.source().continuesGuest()) {
                        network.release(vm.name());
                    }
                    attach(network, vm.spec());
                    Optional<String> busy = network.busyPort(vm.name());
                    if (busy.isPresent() && vm.epoch() <= 1 && !start.source().continuesGuest()) {
                        throw new NetworkException(busy.get());
                    }
                })
                .thenCompose(attached -> next.apply(start));
    }

    /** A VM that has left the cluster network with a new spec may still have its port. */
    @Override
    public void prepare(Preparation machine) {
        if (machine.spec.clusterInterface().isEmpty()) {
            deleted(machine.spec.name());
        }
    }

    @Override
    public String warning(String vm) {
        return network().map(network -> network.warning(vm)).orElse("");
    }

    /** A guest that has moved, woken or outlived its node keeps its place in service until its next health check. */
    @Override
    public void statusChanged(ResolvedSpec spec, VmView vm) {
        networkOf(spec).map(ClusterNetwork::service).ifPresent(service -> {
            String health = vm.guest().health();
            if (vm.in(VmState.GONE, VmState.INCOMING)) {
                service.forget(vm.name());
            } else if (!vm.in(VmState.RUNNING, VmState.OUTGOING, VmState.SLEEPING)
                    || health.equals(GuestStatus.UNHEALTHY)) {
                service.report(vm.name(), false);
            } else if (vm.in(VmState.SLEEPING)
                    || spec.linux() == null
                    || (vm.guest().ready() && !health.equals(GuestStatus.STARTING))) {
                service.report(vm.name(), true);
            }
        });
    }

    @Override
    public void sleep(Suspension suspension, Step next) throws IOException {
        Optional<ClusterNetwork> network = networkOf(suspension.vm().spec());
        network.ifPresent(own -> own.hold(suspension.vm().name()));
        try {
            next.run();
        } catch (IOException | RuntimeException e) {
            network.ifPresent(own -> own.release(suspension.vm().name()));
            throw e;
        }
    }

    @Override
    public void resume(Suspension suspension, Step next) throws IOException {
        try {
            next.run();
        } finally {
            networkOf(suspension.vm().spec())
                    .ifPresent(network -> network.release(suspension.vm().name()));
        }
    }

    @Override
    public void wakeFailed(String vm, GuestHandler guests, String why) {
        network().ifPresent(network -> network.dropWaiting(vm));
    }

    @Override
    public CompletionStage<?> outgoing(ResolvedSpec vm, ObjectNode offer) {
        return inBackground(vm, network -> offer.set(RESOLVED, Json.tree(network.resolved(vm))));
    }

    @Override
    public CompletionStage<?> incoming(Move move, String offer) {
        return inBackground(move.vm().spec(), network -> {
            List<List<String>> resolved = new ArrayList<>();
            for (JsonNode rule : Json.read(offer, JsonNode.class).path(RESOLVED)) {
                List<String> addresses = new ArrayList<>();
                rule.forEach(address -> addresses.add(address.asText()));
                resolved.add(addresses);
            }
            attach(network, move.vm().spec());
            network.allow(move.vm().name(), resolved);
        });
    }

    @Override
    public CompletionStage<?> handOver(String vm, String target) {
        return network()
                .filter(network -> network.isAttached(vm))
                .map(network -> host.networks().waiting().run(() -> network.handOver(vm, target)))
                .orElseGet(() -> CompletableFuture.completedStage(null));
    }

    @Override
    public CompletionStage<?> moved(Move move, boolean stays) {
        return stays ? handOver(move.vm().name(), null) : CompletableFuture.completedStage(null);
    }

    @Override
    public VmRecord recover(VmRecord vm, boolean running) {
        boolean sleeps = host.isAsleep(vm.name());
        if (running || sleeps) {
            networkOf(vm.spec()).ifPresent(network -> network.recover(vm.spec(), sleeps));
        }
        return vm;
    }

    @Override
    public void release(VmRecord vm, Step next) throws IOException {
        next.run();
        if (vm.state().rests()) {
            deleted(vm.name());
        }
    }

    @Override
    public void deleted(String vm) {
        network().ifPresent(network -> network.detach(vm));
    }
}
