package dev.stardust.ops.setup;

import dev.stardust.chunk.store.file.ProcessContext;
import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.ops.setup.config.StoredMembership;
import dev.stardust.ops.setup.launch.DataDirectory;
import dev.stardust.ops.setup.launch.NodeAddressFile;
import dev.stardust.ops.setup.launch.NodeProcess;
import dev.stardust.ops.setup.local.FreePorts;
import dev.stardust.ops.setup.local.Polling;
import dev.stardust.vm.platform.DataLayout;
import java.io.Closeable;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/** Controls the node of one data directory: through systemd if the package's service owns it, else as a daemon. */
public final class BackgroundNode {
    private static final long MAX_LOG_BYTES = 16L << 20;
    private static final int STOP_TIMEOUT_MS = 90_000;

    private final Path data;
    private final boolean service;
    private final Map<String, String> environment =
            new HashMap<>(ProcessContext.current().environment());
    private Process started;
    private long logStart;
    private boolean startedService;
    private String settingsBeforeStart;
    private String addressBeforeStart;

    public BackgroundNode(Path data) throws IOException {
        if (!HostSystem.IS_LINUX) {
            throw new IOException(
                    HostSystem.needsLinux("this command") + ": use 'stardust node start' and 'stardust cluster init'");
        }
        this.data = data.toAbsolutePath().normalize();
        service = SystemService.manages(this.data);
        // This variable selects a client's cluster. A join would overwrite that cluster's token and CA certificate.
        environment.remove(Settings.variable("token-file"));
        if (service) {
            environment.clear();
        }
    }

    public Path data() {
        return data;
    }

    public boolean isService() {
        return service;
    }

    /**
     * Waits until no other {@code up} or {@code down} uses the data directory. An ordinary user of the service
     * needs no lock, because that user can neither start nor stop the node.
     */
    public Closeable lock(Runnable beforeWaiting) throws IOException {
        if (needsSudo()) {
            return () -> {};
        }
        FileChannel channel;
        try {
            channel = FileChannel.open(
                    DataDirectory.create(data).resolve("up.lock"),
                    Set.of(StandardOpenOption.CREATE, StandardOpenOption.WRITE),
                    OwnerOnly.file());
        } catch (FileSystemException e) {
            throw new IOException(
                    "cannot write to the data directory " + data
                            + ": run the command as its owner, or choose another directory with --data",
                    e);
        }
        if (channel.tryLock() == null) {
            beforeWaiting.run();
            channel.lock();
        }
        return channel;
    }

    public boolean isRunning() throws IOException {
        return (started != null && started.isAlive())
                || RunningNode.find(data).isPresent()
                || (service && SystemService.isRunning());
    }

    /** Whether the data directory belongs to a cluster. False if this user may not read it. */
    public boolean isInCluster() throws IOException {
        return Files.isReadable(DataLayout.identity(data))
                && !Identity.loadOrCreate(data, "").cluster().isEmpty();
    }

    /** Returns the settings of the running node, or else those that it would start with. */
    public NodeConfig config() throws IOException {
        return configWith(Map.of());
    }

    /** Returns {@link #config} with these changes. Throws {@link IllegalArgumentException} for an invalid setting. */
    public NodeConfig configWith(Map<String, String> changes) throws IOException {
        Optional<RunningNode> running = RunningNode.find(data);
        Map<String, String> options =
                new HashMap<>(running.isPresent() ? running.get().options() : lastAddress());
        // The service's configuration may be unreadable, or may have changed since it started.
        if (service && !startedService && SystemService.isRunning()) {
            options.putAll(NodeAddressFile.options(NodeAddressFile.read(data)));
        }
        options.putAll(changes);
        options.put("data", data.toString());
        return NodeConfig.parse(options, running.map(RunningNode::environment).orElse(environment));
    }

    /** A member keeps its address, even if it got that address from flags of {@code node start}. */
    private Map<String, String> lastAddress() throws IOException {
        String last = NodeAddressFile.read(data);
        boolean configured = !NodeConfig.parse(Map.of("data", data.toString()), environment)
                .address()
                .equals(NodeAddressFile.DEFAULT);
        if (configured || last.equals(NodeAddressFile.DEFAULT)) {
            return Map.of();
        }
        return NodeAddressFile.options(last);
    }

    /** Saves the options and starts the process. Does not wait until the node listens. */
    public void start(Map<String, String> changes) throws IOException {
        settingsBeforeStart = savedText();
        addressBeforeStart = NodeAddressFile.read(data);
        if (service) {
            save(changes);
            startedService = true;
            SystemService.control("start");
            return;
        }
        requireAddress(configWith(changes));
        Map<String, String> options = new LinkedHashMap<>(lastAddress());
        options.putAll(changes);
        save(options);
        if (log().length() > MAX_LOG_BYTES) {
            Files.move(log().toPath(), data.resolve("node.log.1"), StandardCopyOption.REPLACE_EXISTING);
        }
        logStart = log().length();
        ProcessBuilder node = NodeProcess.builder(List.of("--data", data.toString()));
        node.environment().keySet().retainAll(environment.keySet());
        // In its own session, the node survives Ctrl-C and the end of the terminal.
        node.command().add(0, "setsid");
        started = node.directory(data.toFile())
                .redirectInput(new File("/dev/null"))
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(log()))
                .start();
    }

    /** Restores the saved options and the address after a {@link #start} that failed. */
    public void revertStart() throws IOException {
        if (settingsBeforeStart != null && !settingsBeforeStart.equals(savedText())) {
            saveText(settingsBeforeStart);
            NodeAddressFile.write(data, addressBeforeStart);
        }
    }

    /** Returns the address by which other hosts know this node, or empty if its cluster has no other hosts. */
    public Optional<String> addressKnownToPeers() {
        return StoredMembership.read(data).filter(StoredMembership::hasPeers).map(StoredMembership::address);
    }

    /** Whether this user needs sudo to start, stop or reconfigure the node. */
    public boolean needsSudo() {
        return service && !ProcessUser.isRoot();
    }

    /** Fails unless a node can listen as configured. */
    public static void requireAddress(NodeConfig config) throws IOException {
        Optional<String> problem = config.addressProblem();
        if (problem.isPresent()) {
            throw new IOException(problem.get());
        }
        List<String> busy = config.unavailablePorts();
        if (!busy.isEmpty()) {
            throw new IOException("cannot start the node: port " + String.join(", ", busy)
                    + " is in use or reserved. Stop the program that 'ss -lntup' shows there, or add --port-base "
                    + FreePorts.findBase(1));
        }
    }

    private void save(Map<String, String> options) throws IOException {
        if (options.isEmpty()) {
            return;
        }
        saveText(SavedOptions.merge(savedText(), options));
        // A variable would override the saved option.
        options.keySet().forEach(name -> environment.remove(Settings.variable(name)));
    }

    private String savedText() throws IOException {
        Path file = DataLayout.settings(data);
        return Files.exists(file) ? Files.readString(file) : "";
    }

    private void saveText(String text) throws IOException {
        Path file = DataLayout.settings(data);
        try {
            if (text.isEmpty() && !Files.isSymbolicLink(file)) {
                Files.deleteIfExists(file);
            } else {
                AtomicWrite.to(Files.exists(file) ? file.toRealPath() : file)
                        .durable()
                        .write(text);
            }
        } catch (AccessDeniedException e) {
            throw new IOException("no permission to save the options in " + file + ": run the command with sudo", e);
        }
    }

    /** Stops the node cleanly. Its flags and variables are saved for the next {@link #start}, except for the service. */
    public void stop() throws IOException {
        if (service) {
            SystemService.control("stop");
        }
        RunningNode node = RunningNode.find(data).orElse(null);
        if (node == null) {
            return;
        }
        node.process().destroy();
        try {
            Polling.await("the node has stopped", STOP_TIMEOUT_MS, node::hasExited);
        } catch (IllegalStateException e) {
            throw new IOException(
                    "the node did not stop within " + STOP_TIMEOUT_MS / 1000 + " s. To kill it, run 'kill -9 "
                            + node.process().pid() + "'; its VMs may then fail over",
                    e);
        }
        started = null;
        if (!service) {
            save(node.settings());
        }
    }

    /** Returns the command that shows the node's log. */
    public String logCommand() {
        return service ? "sudo journalctl -u stardust -n 50" : "tail -n 50 " + ShellText.quote(log());
    }

    /** Returns the error with which the process from {@link #start} exited. */
    public Optional<String> startError() throws IOException {
        if (started == null) {
            return Optional.empty();
        }
        try (InputStream in = Files.newInputStream(log().toPath())) {
            in.skipNBytes(logStart);
            return new String(in.readAllBytes(), StandardCharsets.UTF_8)
                    .lines()
                    .filter(line -> line.startsWith("stardust: "))
                    .map(line -> line.substring("stardust: ".length()))
                    .findFirst();
        }
    }

    private File log() {
        return data.resolve("node.log").toFile();
    }
}
