package dev.stardust.chaos.bench;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.External;
import dev.stardust.chaos.net.Network.Namespace;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** A standalone QEMU process for comparison with Stardust. */
public final class QemuPeer implements AutoCloseable {
    private static final int START_TIMEOUT_MS = 30_000;

    private final Process process;
    private final Path log;
    private final Path socket;
    private Qmp qmp;

    private QemuPeer(Process process, Path log, Path socket) {
        this.process = process;
        this.log = log;
        this.socket = socket;
    }

    /**
     * Starts QEMU in a network namespace.
     *
     * @param directory contains {@code guest.elf} and {@code disk.img}, and receives {@code serial.log}
     * @param name the base name of QEMU's socket and log file
     * @param commandLine the guest's command line
     * @param incoming whether to wait for a migration instead of booting
     */
    static QemuPeer start(
            Path directory, String name, Namespace host, PeerMachine machine, String commandLine, boolean incoming)
            throws IOException {
        List<String> command = new ArrayList<>(List.of(Microvm.PROGRAM));
        command.addAll(machine.words());
        command.addAll(List.of("-m", Integer.toString(GuestSpec.MEMORY_MIB), "-nodefaults", "-display", "none"));
        command.addAll(
                List.of("-no-reboot", "-kernel", directory.resolve("guest.elf").toString()));
        command.addAll(List.of("-chardev", "file,id=serial,append=on,path=" + directory.resolve("serial.log")));
        command.addAll(List.of("-serial", "chardev:serial"));
        command.addAll(List.of("-drive", "file=" + directory.resolve("disk.img") + ",format=raw,if=none,id=disk"));
        command.addAll(List.of("-device", machine.disk() + ",drive=disk"));
        command.addAll(List.of("-append", commandLine + machine.guestWords()));
        if (incoming) {
            command.addAll(List.of("-incoming", "defer"));
        }
        return start(directory, name, host.wrap(command));
    }

    /** Starts QEMU with the given arguments and connects to its monitor. */
    public static QemuPeer start(Path directory, String name, List<String> words) throws IOException {
        Path socket = directory.resolve(name + ".sock");
        Path log = directory.resolve(name + ".out");
        List<String> command = new ArrayList<>(words);
        command.addAll(List.of("-qmp", "unix:" + socket + ",server=on,wait=off"));
        Process process = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(log.toFile())
                .start();
        QemuPeer qemu = new QemuPeer(process, log, socket);
        try {
            qemu.connect();
        } catch (IOException | RuntimeException e) {
            qemu.close();
            throw e;
        }
        return qemu;
    }

    private void connect() throws IOException {
        LocalCluster.await("QEMU's monitor accepts connections", START_TIMEOUT_MS, () -> {
            requireAlive();
            try {
                qmp = new Qmp(socket);
                return true;
            } catch (IOException e) {
                return false;
            }
        });
    }

    private void requireAlive() {
        if (!process.isAlive()) {
            throw new IllegalStateException("QEMU exited with code " + process.exitValue() + ": " + output());
        }
    }

    private String output() {
        try {
            return Files.readString(log).strip();
        } catch (IOException e) {
            return "(" + e.getMessage() + ")";
        }
    }

    /** See {@link Qmp#execute}. */
    public JsonNode execute(String command, Map<String, Object> arguments) throws IOException {
        requireAlive();
        return qmp.execute(command, arguments);
    }

    /** See {@link Qmp#awaitEvent}. */
    public boolean awaitEvent(String event, long timeoutMs) throws IOException {
        return qmp.awaitEvent(event, timeoutMs);
    }

    /** Discards the events so far. */
    public void clearEvents() throws IOException {
        qmp.clearEvents();
    }

    /** See {@link Qmp#timeOf}. */
    public long timeOf(String event) throws IOException {
        return qmp.timeOf(event);
    }

    @Override
    public void close() {
        External.kill(process);
        try {
            if (qmp != null) {
                qmp.close();
            }
            Files.deleteIfExists(socket);
            Files.deleteIfExists(log);
        } catch (IOException e) {
            throw new java.io.UncheckedIOException("cannot clean up after QEMU", e);
        }
    }
}
