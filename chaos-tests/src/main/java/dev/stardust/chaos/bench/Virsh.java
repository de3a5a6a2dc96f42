package dev.stardust.chaos.bench;

import dev.stardust.chaos.External;
import dev.stardust.chaos.ToolException;
import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;

/**
 * Runs a domain named {@code peer} under libvirt, and measures save and restore of the test guest. It uses the driver
 * embedded in virsh with a private directory, so the host's libvirt is not affected.
 */
final class Virsh implements AutoCloseable {
    private static final int LIMIT_MS = 120_000;
    private static final Pattern TIME = Pattern.compile("\\(Time: ([0-9.]+) ms\\)");
    private static final String SETTINGS =
            """
            stdio_handler = "file"
            security_driver = "none"
            """;
    private static final String DOMAIN =
            """
            <domain type='qemu'>
              <name>peer</name>
              <memory unit='MiB'>%2$d</memory>
              <os><type machine='pc'>hvm</type><kernel>%1$s/guest.elf</kernel><cmdline>%3$s</cmdline></os>
              <cpu><model>Nehalem</model></cpu>
              <devices>
                <disk type='file'><source file='%1$s/disk.img'/><target dev='vda' bus='virtio'/></disk>
                <serial type='file'><source path='%1$s/virsh.log' append='on'/></serial>
              </devices>
            </domain>
            """;

    private final Path directory;
    private final Path output;
    private final Process process;
    private int asked;

    /** @param directory for {@link #measure}, it contains {@code guest.elf} and {@code disk.img} */
    Virsh(Path directory) throws IOException {
        this.directory = directory;
        output = directory.resolve("virsh.out");
        Files.writeString(Files.createDirectories(directory.resolve("v/etc")).resolve("qemu.conf"), SETTINGS);
        // As root, libvirt would need its own user account and the host's directories.
        List<String> command = new ArrayList<>(
                ProcessUser.isRoot()
                        ? List.of("unshare", "--user", "--map-user=65534", "--map-group=65534")
                        : List.of());
        command.addAll(List.of("env", "LC_ALL=C", "XDG_CACHE_HOME=" + directory, "XDG_CONFIG_HOME=" + directory));
        command.addAll(List.of("virsh", "--timing", "-c", "qemu:///embed?root=" + directory.resolve("v")));
        process = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(output.toFile())
                .start();
    }

    void measure(int rounds, Timings took) throws IOException {
        String domain = DOMAIN.formatted(directory, GuestSpec.MEMORY_MIB, GuestSpec.commandLine(1));
        execute("create " + Files.writeString(directory.resolve("peer.xml"), domain));
        for (int round = 0; round <= rounds; round++) {
            SnapshotBench.awaitWork(directory.resolve("virsh.log"));
            double saveMs = execute("save peer " + directory.resolve("saved"));
            double backMs = execute("restore " + directory.resolve("saved"));
            took.add(SnapshotBench.SAVE, saveMs);
            took.add(SnapshotBench.BACK, backMs);
            took.add(
                    SnapshotBench.PAUSE,
                    saveMs + backMs); // The guest does not run from the start of the save until it is restored.
        }
        execute("destroy peer");
    }

    /** Runs a virsh command and returns the duration that virsh reports, in milliseconds. */
    double execute(String line) throws IOException {
        process.getOutputStream().write((line + "\n").getBytes(StandardCharsets.UTF_8));
        process.getOutputStream().flush();
        asked++;
        LocalCluster.await(
                "virsh responds",
                LIMIT_MS,
                () -> !process.isAlive() || TIME.matcher(output()).results().count() == asked);
        if (!process.isAlive() || output().contains("error: ")) {
            throw new ToolException(ToolException.INTERNAL, "virsh failed to run '" + line + "': " + output());
        }
        return Double.parseDouble(
                TIME.matcher(output()).results().toList().get(asked - 1).group(1));
    }

    private String output() {
        try {
            return Files.readString(output, StandardCharsets.ISO_8859_1);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void close() throws IOException {
        External.kill(process);
        Path pid = directory.resolve("v/run/qemu/peer.pid");
        if (Files.exists(pid)) {
            ProcessHandle.of(Long.parseLong(Files.readString(pid).strip())).ifPresent(ProcessHandle::destroyForcibly);
            Files.delete(pid);
        }
    }
}
