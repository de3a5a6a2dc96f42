package dev.stardust.vm.machine.container;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.vm.boot.LayerFiles;
import dev.stardust.vm.machine.PlacedVm;
import dev.stardust.vm.machine.driver.Driver;
import dev.stardust.vm.machine.driver.DriverContext;
import dev.stardust.vm.spec.driver.ContainerProfile;
import dev.stardust.vm.spec.driver.DriverProfile;
import dev.stardust.vm.state.ContainerRules;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SaveRestrictions;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.protocol.CreateMachine;
import java.io.IOException;
import java.util.Map;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;

/** Runs containers. A worker serves a container's disks, and a shim that the node launches runs its processes. */
public final class ContainerDriver implements Driver {
    private final DriverContext node;
    private final ContainerLauncher launcher;
    private final LayerSharing sharing;

    /** The limits of each container that the host does not enforce. */
    private final Map<String, String> warnings = new ConcurrentHashMap<>();

    public ContainerDriver(DriverContext node, LayerSharing.Specs specs) {
        this.node = node;
        this.launcher = new ContainerLauncher(node.data());
        this.sharing = new LayerSharing(node, specs, launcher);
        sharing.start();
    }

    @Override
    public DriverProfile profile() {
        return ContainerProfile.INSTANCE;
    }

    @Override
    public CompletionStage<RemoteMachine> start(PlacedVm vm, StartSource source) {
        return node.admit(() -> node.blocking().get(() -> prepare(vm, source)).thenCompose(plan -> run(vm, plan)));
    }

    private ContainerPlan prepare(PlacedVm vm, StartSource source) throws IOException {
        ResolvedSpec spec = vm.spec();
        ContainerRules.requireValid(spec);
        if (source.continuesGuest()) {
            SaveRestrictions.requireSavableMemory(spec);
        }
        CreateMachine machine = node.requests().prepareWithoutGuest(vm, source).toBuilder()
                .container(true)
                .build();
        if (!spec.attachedNetworks().isEmpty()) {
            node.requests().networks().linger();
        }
        ChunkId root = ChunkId.ofHex(spec.disks().get(0).manifest());
        LayerFiles layers = node.disks().layerFiles();
        return new ContainerPlan(
                spec,
                machine,
                layers.prepare(root, machine.directory()),
                layers.parts(root).sizeBytes(),
                node.requests().firstAddress(spec),
                node.bootCache().isAutoRemoved(spec),
                node.requests().networks().linkLocal());
    }

    private CompletionStage<RemoteMachine> run(PlacedVm vm, ContainerPlan plan) {
        return node.startInWorker(vm, plan.machine())
                .thenCompose(machine -> DriverContext.destroyOnFailure(
                        machine, node.blocking().run(() -> warnings.put(vm.name(), launcher.launch(plan)))));
    }

    /** The worker has the shim kill the container, and waits until the host has unmounted its disks. */
    @Override
    public CompletionStage<Void> stop(RemoteMachine machine) {
        return machine.destroy();
    }

    @Override
    public void recover(ResolvedSpec vm) {
        ContainerSupport.warning().ifPresent(warning -> warnings.put(vm.name(), warning));
    }

    @Override
    public void remove(String vm) throws IOException {
        warnings.remove(vm);
        launcher.removeCgroups(vm);
    }

    @Override
    public String warning(String vm) {
        return warnings.getOrDefault(vm, "");
    }

    @Override
    public void close() {
        sharing.close();
    }
}
