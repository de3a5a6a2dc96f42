package dev.stardust.vm.worker.client;

import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.libc.JvmOptions;
import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.hypervisor.sandbox.Confinement;
import dev.stardust.vm.network.FlowLimit;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.platform.ProcessId;
import dev.stardust.vm.platform.Programs;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.network.LinkLocal;
import dev.stardust.vm.worker.protocol.Protocol;
import dev.stardust.vm.worker.protocol.WorkerFile;
import java.io.IOException;
import java.io.InputStream;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Starts a worker process in its own directory, and finds it again after the node restarts. */
final class WorkerProcess {
    private static final Logger LOG = LoggerFactory.getLogger(WorkerProcess.class);
    private static final int LOG_TAIL_BYTES = 2_000;

    /** {@code sun_path} of unix(7) holds 108 bytes with the final NUL. */
    private static final int MAX_SOCKET_PATH_BYTES = 107;

    /** The only variables that a worker inherits, because the node's environment may contain secrets. */
    static final Set<String> ENVIRONMENT = Set.of(
            "PATH", "LANG", "LC_ALL", "LC_CTYPE", "TZ", "LD_LIBRARY_PATH", "JAVA_TOOL_OPTIONS", HostSystem.VARIABLE);

    private WorkerProcess() {}

    /**
     * Creates the directory and starts the process in a new session, so that a Ctrl-C for the node does not reach it.
     * Its output goes to the file {@code log} there. Do not call the process's {@code onExit}; see {@link
     * Confinement#run}.
     */
    static Process spawn(WorkerSettings settings, Path directory, WorkerUse use) throws IOException {
        Path socket = directory.resolve(Protocol.SOCKET_NAME);
        if (socket.toString().getBytes(StandardCharsets.UTF_8).length > MAX_SOCKET_PATH_BYTES) {
            throw new IOException("the socket path " + socket + " is longer than the Unix limit of "
                    + MAX_SOCKET_PATH_BYTES + " bytes: choose a data directory with a shorter path");
        }
        Files.createDirectories(settings.workersDir());
        Files.createDirectory(directory, OwnerOnly.directory());
        try {
            Files.createDirectory(temp(directory));
            ProcessBuilder builder = new ProcessBuilder(command(settings, directory, use))
                    .redirectInput(ProcessBuilder.Redirect.DISCARD.file())
                    .redirectOutput(log(directory).toFile())
                    .redirectErrorStream(true);
            Programs.keepOnly(ENVIRONMENT, builder);
            // A malloc arena per thread would waste memory, and there is little contention.
            builder.environment().put("MALLOC_ARENA_MAX", "2");
            builder.environment().put(FlowLimit.TABLE_SIZE, Long.toString(FlowLimit.tableSize()));
            String linkLocal = settings.linkLocal().withNameServers().encode();
            builder.environment().put(LinkLocal.VARIABLE, linkLocal);
            if (!linkLocal.isEmpty()) {
                Files.writeString(linkLocalFile(directory), linkLocal);
            }
            return settings.confined() && HostSystem.IS_LINUX
                    ? Confinement.run(WorkerFiles.of(settings, directory, use), builder::start)
                    : builder.start();
        } catch (IOException e) {
            FileTree.delete(directory);
            throw new IOException(
                    "cannot start a worker process, which needs java and setsid (package util-linux): "
                            + e.getMessage(),
                    e);
        }
    }

    /** Whether the worker lets guests reach the same link-local addresses as a new worker would. */
    static boolean hasCurrentLinkLocal(WorkerSettings settings, Path directory) {
        byte[] current = settings.linkLocal().withNameServers().encode().getBytes(StandardCharsets.US_ASCII);
        Path file = linkLocalFile(directory);
        if (!Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS)) {
            return current.length == 0;
        }
        try (InputStream in = Files.newInputStream(file, LinkOption.NOFOLLOW_LINKS)) {
            return Arrays.equals(current, in.readNBytes(current.length + 1));
        } catch (IOException e) {
            return false;
        }
    }

    private static Path linkLocalFile(Path directory) {
        return directory.resolve("link-local");
    }

    private static List<String> command(WorkerSettings settings, Path directory, WorkerUse use) throws IOException {
        List<String> command = new ArrayList<>();
        if (HostSystem.IS_LINUX) {
            command.add(WorkerFiles.setsid().toString());
        }
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.addAll(WorkerSettings.DEFAULT_JAVA_OPTIONS);
        command.addAll(JvmOptions.ofThreadLimits());
        command.add(WorkerSettings.heap(use));
        command.add(WorkerSettings.directMemory(use));
        command.add("-XX:ErrorFile=" + directory.resolve("hs_err.log"));
        command.add("-Djava.io.tmpdir=" + temp(directory));
        if (settings.confined()) {
            command.add("-D" + Protocol.CONFINED + "=" + limits(use));
            if (use.only() != null && use.only().arrives()) {
                command.add("-D" + Protocol.ARRIVES + "=true");
            }
        }
        if (use.spare() != null) {
            command.add("-D" + Protocol.SPARE + "=" + (use.qemu() ? Hypervisor.QEMU : Hypervisor.KVM).name());
        }
        if (use.takesOver()) {
            command.add("-D" + Protocol.TAKES_OVER + "=true");
        }
        if (use.fenced()) {
            command.add("-D" + Protocol.FENCED + "=true");
        }
        command.addAll(use.spare() == null ? settings.javaOptions() : settings.optionsWithoutRecording());
        command.add("-cp");
        command.add(settings.classPath());
        command.add(settings.mainClass());
        command.add(directory.toString());
        return command;
    }

    private static String limits(WorkerUse use) {
        if (use.qemu()) {
            return use.isShared() ? Protocol.STARTS_MANY : Protocol.STARTS_ONE;
        }
        if (use.spare() != null) {
            return Protocol.ANY_VM;
        }
        return use.isShared() ? Protocol.RECEIVES_FILES : Protocol.limitsOf(use.only());
    }

    /**
     * Finds a directory's worker by its command line. Otherwise returns the process named in {@code worker.json}, but
     * only if it is dead or exiting. The worker writes that file, so trusting it could make the node kill an unrelated
     * process.
     */
    static Optional<ProcessId> find(Path directory) {
        return ProcessHandle.allProcesses()
                .filter(handle -> isWorkerOf(handle.pid(), directory))
                .findFirst()
                .flatMap(handle -> ProcessId.of(handle.pid()))
                .or(() -> ended(directory));
    }

    /** Returns the command line of the process that {@code worker.json} names, if that is still the directory's worker. */
    static Optional<String> commandLineOf(Path directory) {
        try {
            long pid = WorkerFile.read(directory).pid();
            return isWorkerOf(pid, directory) ? Optional.of(commandLine(pid)) : Optional.empty();
        } catch (IOException e) {
            return Optional.empty(); // A worker writes the file before it takes a VM.
        }
    }

    /** Returns the old data directory if a running worker was started there before the directory was moved. */
    static Optional<String> movedFrom(Path directory) {
        String ending = "/workers/" + latin1(directory.getFileName()) + "\0";
        return ProcessHandle.allProcesses()
                .map(handle -> commandLine(handle.pid()))
                .filter(line -> line.endsWith(ending) && !line.endsWith("\0" + latin1(directory) + "\0"))
                .map(line ->
                        line.substring(line.lastIndexOf('\0', line.length() - 2) + 1, line.length() - ending.length()))
                .findFirst();
    }

    private static Optional<ProcessId> ended(Path directory) {
        try {
            return Optional.of(WorkerFile.read(directory).processId())
                    .filter(process ->
                            !process.isAlive() || commandLine(process.pid()).isEmpty());
        } catch (IOException e) {
            LOG.warn("cannot read which process owns the worker directory {}: {}", directory, e.getMessage());
            return Optional.empty();
        }
    }

    /** The directory is the last NUL-terminated argument (proc(5)). ProcessHandle would truncate long command lines. */
    private static boolean isWorkerOf(long pid, Path directory) {
        return commandLine(pid).endsWith("\0" + latin1(directory) + "\0");
    }

    /** Returns an empty string if the process has exited, is exiting or is not readable. */
    private static String commandLine(long pid) {
        if (!HostSystem.IS_LINUX) {
            return ""; // Here worker.json is trusted, because an unsandboxed worker could kill processes itself.
        }
        try {
            return Files.readString(Path.of("/proc/" + pid + "/cmdline"), StandardCharsets.ISO_8859_1);
        } catch (IOException e) {
            return "";
        }
    }

    private static String latin1(Path directory) {
        return new String(directory.toString().getBytes(StandardCharsets.UTF_8), StandardCharsets.ISO_8859_1);
    }

    /** Returns the end of a worker's log, for the report of its death. */
    static String logTail(Path directory) {
        try (RandomAccessFile file = new RandomAccessFile(log(directory).toFile(), "r")) {
            long length = file.length();
            file.seek(Math.max(0, length - LOG_TAIL_BYTES));
            byte[] tail = new byte[(int) Math.min(length, LOG_TAIL_BYTES)];
            file.readFully(tail);
            return new String(tail, StandardCharsets.UTF_8).strip();
        } catch (IOException e) {
            return "(no log: " + e.getMessage() + ")";
        }
    }

    /** The directory into which native libraries are unpacked. */
    private static Path temp(Path directory) {
        return directory.resolve("tmp");
    }

    private static Path log(Path directory) {
        return directory.resolve("log");
    }
}
