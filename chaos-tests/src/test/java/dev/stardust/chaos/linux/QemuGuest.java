package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.await;
import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.External;
import dev.stardust.chaos.bench.Qmp;
import dev.stardust.vm.guest.agent.Execution;
import dev.stardust.vm.guest.agent.ExitStatus;
import dev.stardust.vm.guest.agent.GuestAgent;
import dev.stardust.vm.guest.agent.GuestCommand;
import java.io.IOException;
import java.net.SocketException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/** A Linux guest under QEMU's emulation, whose agent is reached through a virtio-serial port. */
final class QemuGuest implements AutoCloseable {
    static final long LIMIT_S = 60;

    /**
     * The kernel argument for a guest in which a vCPU follows an absent one. Without it, QEMU drops the interrupts for
     * that vCPU and the guest can hang. Nodes add it in {@code KernelCommandLine}.
     */
    static final String ALLOW_CPU_GAPS = "possible_cpus=9";

    private final Path directory;
    private final Process process;
    private final long startedNs = System.nanoTime();

    private QemuGuest(Path directory, Process process) {
        this.directory = directory;
        this.process = process;
    }

    /**
     * Starts a guest.
     *
     * @param directory an empty directory for its sockets and serial log
     * @param root the root disk, which is not modified
     * @param options further options for QEMU
     */
    static QemuGuest start(Path directory, Path kernel, Path initrd, Path root, String commandLine, String... options)
            throws IOException {
        List<String> command = new ArrayList<>(List.of("qemu-system-x86_64", "-M", "q35,accel=tcg", "-cpu", "qemu64"));
        command.addAll(List.of("-m", "192", "-nodefaults", "-display", "none", "-no-reboot"));
        command.addAll(List.of("-kernel", kernel.toString(), "-initrd", initrd.toString()));
        command.addAll(List.of(
                "-append", "console=ttyS0 quiet loglevel=1 panic=-1 cryptomgr.notests no_timer_check " + commandLine));
        command.addAll(List.of("-drive", "file=" + root + ",if=virtio,format=raw,snapshot=on"));
        command.addAll(List.of("-device", "virtio-serial-pci"));
        command.addAll(
                List.of("-chardev", "socket,id=agent,server=on,wait=off,path=" + directory.resolve("agent.sock")));
        command.addAll(List.of("-device", "virtserialport,chardev=agent,name=dev.stardust.agent"));
        command.addAll(List.of("-device", "virtio-rng-pci", "-device", "virtio-net-pci,netdev=net"));
        command.addAll(List.of("-netdev", "user,id=net"));
        command.addAll(List.of("-serial", "file:" + directory.resolve("serial.log")));
        command.addAll(List.of("-qmp", "unix:" + directory.resolve("qmp.sock") + ",server=on,wait=off"));
        command.addAll(List.of(options));
        Process process = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(directory.resolve("qemu.log").toFile())
                .start();
        return new QemuGuest(directory, process);
    }

    /** Connects to its agent, once it is ready. */
    GuestAgent connect() throws Exception {
        SocketChannel channel = listening(directory.resolve("agent.sock"));
        try {
            return await(GuestAgent.connect(channel, directory.getFileName().toString(), LIMIT_S * 1000));
        } catch (IOException e) {
            throw new IOException(e.getMessage() + "\n" + serial(), e);
        }
    }

    /** Retries, because QEMU's socket exists shortly before it accepts connections. */
    private SocketChannel listening(Path socket) throws Exception {
        while (true) {
            SocketChannel channel = SocketChannel.open(StandardProtocolFamily.UNIX);
            try {
                channel.connect(UnixDomainSocketAddress.of(socket));
                return channel;
            } catch (SocketException e) {
                channel.close();
                requireTime("QEMU does not listen");
                Thread.sleep(5);
            }
        }
    }

    /** Seconds since QEMU was started. */
    double ageS() {
        return (System.nanoTime() - startedNs) / 1e9;
    }

    private void requireTime(String otherwise) throws IOException {
        if (ageS() > LIMIT_S || !process.isAlive()) {
            throw new IOException(otherwise + ": " + Files.readString(directory.resolve("qemu.log")) + serial());
        }
    }

    /** Returns the serial log. */
    String serial() throws IOException {
        Path log = directory.resolve("serial.log");
        return Files.exists(log) ? Files.readString(log, java.nio.charset.StandardCharsets.ISO_8859_1) : "";
    }

    /** Waits until the serial log contains the text. */
    void awaitSerial(String text) throws Exception {
        eventually(Duration.ofSeconds(LIMIT_S), "the serial log has " + text, () -> {
            boolean runs = process.isAlive();
            boolean printed = serial().contains(text);
            assertTrue(printed || runs, Files.readString(directory.resolve("qemu.log")) + serial());
            return printed;
        });
    }

    /** Runs a shell script in the guest and returns its output. */
    static String shell(GuestAgent agent, String script) throws Exception {
        CapturedOutput said = new CapturedOutput();
        Execution execution = said.of(await(agent.start(GuestCommand.of("sh", "-c", script), said)));
        ExitStatus status = await(execution.exit());
        return said.output() + said.errorOutput() + (status.code() == 0 ? "" : "exit " + status.code());
    }

    void pressPowerButton() throws IOException {
        execute("system_powerdown", Map.of());
    }

    /** Runs a command of QEMU's human monitor and returns its output. */
    String monitor(String command) throws IOException {
        return execute("human-monitor-command", Map.of("command-line", command)).asText();
    }

    private JsonNode execute(String command, Map<String, Object> arguments) throws IOException {
        try (Qmp qmp = new Qmp(directory.resolve("qmp.sock"))) {
            return qmp.execute(command, arguments);
        }
    }

    /** Waits until the guest has powered off. */
    void awaitEnd(long limitS) throws Exception {
        if (!process.waitFor(limitS, TimeUnit.SECONDS)) {
            throw new IOException("the guest still runs after " + limitS + " s: " + serial());
        }
        if (process.exitValue() != 0) {
            throw new IOException("QEMU failed: " + Files.readString(directory.resolve("qemu.log")));
        }
    }

    @Override
    public void close() {
        External.kill(process);
    }
}
