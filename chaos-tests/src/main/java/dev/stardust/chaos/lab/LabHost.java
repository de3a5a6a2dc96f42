package dev.stardust.chaos.lab;

import dev.stardust.chaos.External;
import dev.stardust.chaos.ToolException;
import dev.stardust.cluster.background.Background;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

/**
 * A lab machine that stands in for a host with hardware KVM. It sees this machine's files read-only, has an ext4 at
 * {@code /lab}, and runs shell scripts as root. It reaches no network.
 *
 * <p>Its clock counts instructions ({@code -icount}), so programs in it see a slow but steady CPU. The product's timeouts
 * therefore hold unchanged, however busy this machine is.
 */
public final class LabHost implements AutoCloseable {
    /** QEMU does not tell the lab's KVM when a guest writes XCR0, so Linux guests need this kernel argument. */
    public static final String GUEST_CMDLINE = "noxsave";

    /**
     * Options for all JVMs in the lab. They run faster without the second compiler, the verifier and frequent wake-ups.
     * Guests hang now and then unless they acknowledge each interrupt with an exit (see package-info.java).
     */
    public static final String JAVA_OPTIONS = "-XX:TieredStopAtLevel=1 -XX:+UnlockDiagnosticVMOptions"
            + " -XX:-BytecodeVerificationRemote -Dstardust.rest.ms=40 -Dstardust.kvm.no-pv-eoi=true";

    private static final List<String> MODULES = List.of(
            "irqbypass",
            "kvm",
            "kvm_amd",
            "virtio_pci",
            "virtio_blk",
            "virtio_net",
            "virtio_console",
            "virtio_rng",
            "9pnet_virtio",
            "9p",
            "overlay",
            "crc32c_generic",
            "ext4",
            "tun");

    /** With norandmaps, QEMU reuses the code that it has translated for one JVM in the next. */
    private static final String CMDLINE =
            "console=ttyS0 quiet panic=-1 mitigations=off no_timer_check tsc=reliable norandmaps";

    private static final long DISK_BYTES = 8L << 30;
    private static final int MKFS_TIMEOUT_S = 60;
    private static final Duration BOOT_LIMIT = Duration.ofMinutes(5);
    private static final Duration SCRIPT_LIMIT = Duration.ofMinutes(10);
    private static final String EXITED = "exited";

    /** The lab's port N is reached through a relay on its port N + 1000. */
    private static final int RELAY_OFFSET = 1_000;

    private final Path shared;
    private final Process qemu;
    private final BlockingQueue<String> replies = new LinkedBlockingQueue<>();
    private final LabHeartbeat heartbeat;
    private volatile boolean hung;
    private int jobs;

    private LabHost(Path shared, Process qemu) {
        this.shared = shared;
        this.qemu = qemu;
        heartbeat = new LabHeartbeat(() -> qemu.info().totalCpuDuration().orElse(Duration.ZERO));
    }

    /**
     * Boots a lab.
     *
     * @param directory an empty directory for the lab's files
     * @param console the file that receives the lab's kernel log and QEMU's errors
     * @param content the directory that is copied to {@code /lab}
     * @param ports TCP ports on this machine's loopback that lead to the same ports on the lab's
     */
    public static LabHost start(LabQemu emulator, Path directory, Path console, Path content, List<Integer> ports)
            throws IOException {
        LabLinux linux = LabLinux.withAllDrivers(LabCache.ofUser());
        new LabInitramfs(linux).writeForLab(directory.resolve("initramfs"), "host-init.sh", MODULES);
        Path shared = Files.createDirectory(directory.resolve("shared")).toRealPath();
        Files.writeString(shared.resolve("path"), shared.toString());
        Files.writeString(shared.resolve("modules"), linux.modulesDirectory().toString());
        Path disk = directory.resolve("disk");
        try (RandomAccessFile file = new RandomAccessFile(disk.toFile(), "rw")) {
            file.setLength(DISK_BYTES);
        }
        External.run(
                MKFS_TIMEOUT_S,
                List.of(
                        "/sbin/mkfs.ext4",
                        "-q",
                        "-E",
                        "lazy_itable_init=0",
                        "-d",
                        content.toString(),
                        disk.toString()));
        Files.deleteIfExists(console);
        Process qemu = new ProcessBuilder(command(emulator, linux, console, ports))
                .directory(directory.toFile())
                .redirectError(ProcessBuilder.Redirect.appendTo(console.toFile()))
                .start();
        LabHost lab = new LabHost(shared, qemu);
        try {
            Background.shared().run("lab-replies", lab::readReplies);
            lab.awaitReply("boot", BOOT_LIMIT);
            lab.watch();
            // A relay, unlike a NAT rule, makes the client a local one. Nodes take host paths only from local clients.
            for (int port : ports) {
                lab.shell("/lab/busybox nc -ll -p %d -e /lab/busybox nc 127.0.0.1 %d >/dev/null 2>&1 &"
                        .formatted(port + RELAY_OFFSET, port));
            }
            return lab;
        } catch (IOException | RuntimeException e) {
            lab.close();
            throw e;
        }
    }

    private static List<String> command(LabQemu emulator, LabLinux linux, Path console, List<Integer> ports)
            throws IOException {
        StringBuilder network = new StringBuilder("user,id=net,restrict=on,ipv6=off");
        for (int port : ports) {
            network.append(",hostfwd=tcp:127.0.0.1:%d-:%d".formatted(port, port + RELAY_OFFSET));
        }
        String log = console.toAbsolutePath().toString().replace(",", ",,");
        List<String> command = new ArrayList<>(List.of("setpriv", "--pdeathsig", "KILL", "--"));
        command.addAll(emulator.command(LabCache.ofUser()));
        command.addAll(List.of("-M", "q35", "-nodefaults", "-display", "none", "-no-reboot"));
        command.addAll(List.of("-accel", "tcg,tb-size=512", "-icount", "shift=0,sleep=on"));
        command.addAll(List.of("-cpu", "EPYC,+svm,+npt", "-smp", "1", "-m", "2048"));
        command.addAll(List.of("-kernel", linux.bzImage().toString(), "-initrd", "initramfs"));
        command.addAll(List.of("-append", CMDLINE));
        command.addAll(List.of("-drive", "file=disk,if=virtio,format=raw,cache=unsafe"));
        command.addAll(List.of("-fsdev", "local,id=host,path=/,security_model=none,readonly=on,multidevs=remap"));
        command.addAll(List.of("-device", "virtio-9p-pci,fsdev=host,mount_tag=host"));
        command.addAll(List.of("-fsdev", "local,id=shared,path=shared,security_model=none"));
        command.addAll(List.of("-device", "virtio-9p-pci,fsdev=shared,mount_tag=shared"));
        command.addAll(List.of("-netdev", network.toString(), "-device", "virtio-net-pci,netdev=net,romfile="));
        // Paces clients by the lab's clock. A client that polls by its own clock would take most of the lab's CPU.
        command.addAll(List.of("-object", "filter-buffer,id=pace,netdev=net,queue=tx,interval=30000"));
        command.addAll(List.of("-device", "virtio-rng-pci", "-device", "virtio-serial-pci"));
        command.addAll(List.of("-chardev", "stdio,id=control,signal=off"));
        command.addAll(List.of("-device", "virtserialport,chardev=control,name=control"));
        command.addAll(List.of("-chardev", "file,id=console,append=on,path=" + log, "-serial", "chardev:console"));
        return command;
    }

    /** A directory that both machines can write, at the same path. */
    public Path shared() {
        return shared;
    }

    /**
     * Runs a shell script in the lab and returns its output. Processes that it starts in the background keep running.
     *
     * @throws ToolException if the script fails
     * @throws InterruptedIOException if the lab does not respond in time
     */
    public synchronized String shell(String script) throws IOException {
        String job = "job-" + ++jobs;
        Files.writeString(shared.resolve(job + ".sh"), script);
        try {
            qemu.getOutputStream().write((job + "\n").getBytes(StandardCharsets.US_ASCII));
            qemu.getOutputStream().flush();
        } catch (IOException e) {
            throw new IOException("the lab machine has exited: " + e.getMessage());
        }
        String reply = awaitReply("run '" + script + "'", SCRIPT_LIMIT);
        if (!reply.startsWith(job + " ")) {
            throw new IOException("the lab machine is still busy with an earlier script: " + reply);
        }
        String output = Files.readString(shared.resolve(job + ".out"), StandardCharsets.ISO_8859_1);
        ToolException.require(reply.equals(job + " 0"), "'" + script + "' failed in the lab: " + output.strip());
        return output;
    }

    private String awaitReply(String what, Duration limit) throws IOException {
        try {
            String reply = replies.poll(limit.toMillis(), TimeUnit.MILLISECONDS);
            if (reply == null) {
                throw new InterruptedIOException(
                        "the lab machine did not " + what + " within " + limit.toSeconds() + " s");
            }
            if (reply.equals(EXITED)) {
                throw new IOException("the lab machine exited before it could " + what);
            }
            return reply;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted while waiting for the lab machine", e);
        }
    }

    private void watch() {
        if (qemu.isAlive()) {
            if (heartbeat.checkHung()) {
                hung = true;
                close();
            } else {
                Background.shared().after("lab-heartbeat", LabHeartbeat.PERIOD.toMillis(), this::watch);
            }
        }
    }

    /** Whether the lab was killed because its clock had stopped. All its commands fail then. */
    public boolean hasHung() {
        return hung;
    }

    private void readReplies() {
        try (BufferedReader lines = qemu.inputReader(StandardCharsets.ISO_8859_1)) {
            lines.lines().forEach(line -> {
                heartbeat.received();
                if (!line.equals("heartbeat")) {
                    replies.add(line);
                }
            });
        } catch (IOException | UncheckedIOException e) {
            // The stream is closed when QEMU is killed, which the next line reports.
        }
        replies.add(EXITED);
    }

    @Override
    public void close() {
        External.kill(qemu);
    }
}
