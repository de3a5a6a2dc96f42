package dev.stardust.vm.machine.container;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.chunk.store.file.Tool;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.libc.PageCache;
import dev.stardust.vm.boot.LayerFiles;
import dev.stardust.vm.machine.driver.DriverContext;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.driver.DaxWindow;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.client.WorkerSettings;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps one copy of a mounted layer in the host's memory, by having the shim pass its files to the DAX windows that show
 * it. It compares the kernel's loop devices with the running machines, so it does not matter which started first, or how.
 */
public final class LayerSharing {
    private static final Logger LOG = LoggerFactory.getLogger(LayerSharing.class);
    private static final long INTERVAL_MS = 1_500;
    /** Short-lived VMs and the prefetch requests of guests fill a layer file's cache again. */
    private static final int PASSES_PER_DROP = 10;
    /** The shim's limit. */
    private static final int WINDOWS_PER_CALL = 128;

    /** For one process. The memory scan must reach all its mappings; see {@code Mapping.MAX_MAPPINGS}. */
    private static final int MAX_FILES = 16_384;

    private static final int PAGE_BYTES = 4096;

    /** Looks up the VMs of this host. */
    @FunctionalInterface
    public interface Specs {
        Optional<ResolvedSpec> of(String vm) throws IOException;
    }

    /** @param sequence distinguishes successive loop devices */
    private record Mount(String layer, String sequence) {}

    /** One run of a VM. Each run creates its own socket. */
    private record Listener(String vm, Path socket, FileTime created) {}

    /** @param maxFiles the limit for all layers together */
    private record Window(DaxWindow files, long maxFiles) {}

    private final DriverContext node;
    private final Specs specs;
    private final ContainerLauncher launcher;
    private final Lane lane = Background.shared().lane("layer-sharing");

    private long passes;
    private Set<Mount> lastMounts = Set.of();
    private Map<Listener, Window> windows = Map.of();
    private Map<RemoteMachine, List<String>> containerLayers = Map.of();
    private final Map<Mount, Set<Listener>> shared = new HashMap<>();

    LayerSharing(DriverContext node, Specs specs, ContainerLauncher launcher) {
        this.node = node;
        this.specs = specs;
        this.launcher = launcher;
    }

    void start() {
        if (HostSystem.IS_LINUX && ProcessUser.isRoot()) {
            var unused = lane.every(INTERVAL_MS, "share image layers", () -> {
                try {
                    reconcile();
                } catch (IOException e) {
                    LOG.debug("cannot inspect the mounted image layers: {}", e.toString());
                }
            });
        }
    }

    /** Acts only on what the previous pass has seen too. Short commands thus keep the layer file's warm cache. */
    private void reconcile() throws IOException {
        Set<Mount> mounts = mounts();
        // On tmpfs, as on an encrypted host, the layer files stay in memory. Mapping the mount would add a copy.
        if (!mounts.isEmpty() && !PageCache.isDroppable(DataLayout.layerFiles(node.data()))) {
            return;
        }
        // VMs keep a mount after its last container has exited. Further VMs would keep it forever.
        Set<String> used = mounts.isEmpty() ? Set.of() : layersOfContainers();
        mounts.removeIf(mount -> !used.contains(mount.layer()));
        Set<Mount> lasting = new HashSet<>(lastMounts);
        Set<Listener> known = windows.keySet();
        lasting.retainAll(mounts);
        lastMounts = mounts;
        windows = mounts.isEmpty() ? Map.of() : windows();
        shared.keySet().retainAll(mounts);
        boolean drops = ++passes % PASSES_PER_DROP == 0;
        for (Mount mount : lasting) {
            List<Listener> users = windows.keySet().stream()
                    .filter(listener -> known.contains(listener) && layerBytes(listener, mount) > 0)
                    .toList();
            Set<Listener> done = shared.put(mount, Set.copyOf(users));
            List<Listener> pending = users.stream()
                    .filter(listener -> done == null || !done.contains(listener))
                    .toList();
            if (done == null && pending.isEmpty()) {
                share(mount, pending, 0);
            }
            for (int i = 0; i < pending.size(); i += WINDOWS_PER_CALL) {
                share(mount, pending.subList(i, Math.min(pending.size(), i + WINDOWS_PER_CALL)), users.size());
            }
            if (drops || done == null || !pending.isEmpty()) {
                PageCache.dropUnmapped(file(mount));
            }
        }
    }

    private Set<Mount> mounts() throws IOException {
        Set<Mount> mounts = new HashSet<>();
        if (!Files.isDirectory(DataLayout.layerFiles(node.data()))) {
            return mounts;
        }
        String directory = DataLayout.layerFiles(node.data()).toRealPath() + "/";
        try (DirectoryStream<Path> devices = Files.newDirectoryStream(Path.of("/sys/block"), "loop*")) {
            for (Path device : devices) {
                try {
                    String file = Files.readString(device.resolve("loop/backing_file"))
                            .strip();
                    // The kernel appends " (deleted)" to the name of a pruned file.
                    if (file.startsWith(directory) && !file.endsWith(")")) {
                        mounts.add(new Mount(
                                file.substring(directory.length()), Files.readString(device.resolve("diskseq"))));
                    }
                } catch (IOException unattached) {
                    // The device has no file.
                }
            }
        }
        return mounts;
    }

    private Set<String> layersOfContainers() {
        Map<RemoteMachine, List<String>> found = new HashMap<>();
        for (String vm : node.workers().vms()) {
            RemoteMachine machine = node.workers().machine(vm).orElse(null);
            try {
                if (machine != null && containerLayers.containsKey(machine)) {
                    found.put(machine, containerLayers.get(machine));
                } else if (machine != null) {
                    ResolvedSpec spec = specs.of(vm).orElse(null);
                    if (spec != null) {
                        found.put(machine, spec.hypervisor() == Hypervisor.CONTAINER ? layers(spec) : List.of());
                    }
                }
            } catch (IOException e) {
                LOG.debug("cannot list the layers of {}: {}", vm, e.toString());
            }
        }
        containerLayers = found;
        return found.values().stream().flatMap(List::stream).collect(Collectors.toSet());
    }

    private List<String> layers(ResolvedSpec container) throws IOException {
        LayerFiles files = node.disks().layerFiles();
        return files.parts(ChunkId.ofHex(container.disks().get(0).manifest())).parts().stream()
                .map(part -> files.file(part).getFileName().toString())
                .toList();
    }

    private Map<Listener, Window> windows() {
        Map<Listener, Window> found = new HashMap<>();
        for (String vm : node.workers().vms()) {
            Path socket = node.disks().directories().of(vm).resolve(DaxWindow.SOCKET);
            try {
                if (Files.exists(socket) && !node.requests().windows().isLoading(vm)) {
                    Listener listener = new Listener(vm, socket, Files.getLastModifiedTime(socket));
                    Window window = windows.containsKey(listener) ? windows.get(listener) : describe(vm);
                    if (window != null) {
                        found.put(listener, window);
                    }
                }
            } catch (IOException e) {
                LOG.debug("cannot inspect the DAX window of VM {}: {}", vm, e.toString());
            }
        }
        return found;
    }

    /** A file can add two mappings to the hypervisor's process. Its windows get half of the kernel's limit. */
    private Window describe(String vm) throws IOException {
        ResolvedSpec spec = specs.of(vm).orElse(null);
        DaxWindow files =
                spec == null || spec.strict() ? null : node.requests().windows().describe(spec);
        if (files == null) {
            return null;
        }
        int perProcess =
                node.hypervisors().preferred(spec) == Hypervisor.QEMU ? 1 : WorkerSettings.DEFAULT_MAX_MACHINES;
        long mappings = Long.parseLong(
                Files.readAllLines(Path.of("/proc/sys/vm/max_map_count")).get(0));
        return new Window(files, Math.min(MAX_FILES, mappings / 4) / perProcess);
    }

    /** Returns 0 if the window does not show the layer. */
    private long layerBytes(Listener listener, Mount mount) {
        return windows.get(listener).files().parts().stream()
                .filter(part -> part.file().endsWith("/" + mount.layer()))
                .mapToLong(DaxWindow.Part::sizeBytes)
                .findFirst()
                .orElse(0);
    }

    /** Each VM pays kernel memory for each file, but the saving occurs once. More VMs therefore map fewer files each. */
    private long maxFiles(Listener listener, Mount mount, int users) {
        Window window = windows.get(listener);
        long bytes = layerBytes(listener, mount);
        return Math.max(
                1, Math.min(window.maxFiles() * bytes / window.files().sizeBytes(), bytes / PAGE_BYTES / users));
    }

    /** A failure costs only memory, and is not retried. */
    private void share(Mount mount, List<Listener> listeners, int users) throws IOException {
        Path layer = file(mount);
        List<String> command = new ArrayList<>(List.of(launcher.shim().toString(), "--share", layer.toString()));
        for (Listener listener : listeners) {
            command.add(listener.socket().toAbsolutePath().toString());
            command.add(Long.toString(maxFiles(listener, mount, users)));
        }
        String problems;
        try {
            problems = Tool.run("stardust", "to share a layer", command).strip();
        } catch (IOException e) {
            problems = e.getMessage();
        }
        if (!problems.isEmpty()) {
            LOG.warn("the host may cache the layer {} twice: {}", layer, problems);
        }
    }

    private Path file(Mount mount) {
        return DataLayout.layerFiles(node.data()).resolve(mount.layer()).toAbsolutePath();
    }

    void close() {
        lane.shutdown();
    }
}
