package dev.stardust.vm.machine.container;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.vm.boot.initramfs.Initramfs;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.state.ResolvedSpec;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * Starts the shims of a node's containers. A shim outlives the node, and cleans up after its container. Thread-safe;
 * methods block.
 */
final class ContainerLauncher {
    private static final String SHIM = "stardust-shim";
    private static final String AGENT = "stardust-agent";
    private static final long START_TIMEOUT_S = 120;

    private final Path programs;

    /** Distinguishes the cgroups of several nodes on one host. */
    private final String cgroupPrefix;

    private boolean installed;

    ContainerLauncher(Path data) {
        programs = DataLayout.programs(data);
        cgroupPrefix = "stardust-" + Sha256.of(data.toAbsolutePath().toString()).substring(0, 8) + "-";
    }

    /**
     * Starts a container whose machine exists, and waits until its agent is running.
     *
     * @return which of its limits are not enforced, or an empty string
     */
    String launch(ContainerPlan plan) throws IOException {
        ResolvedSpec spec = plan.spec();
        Optional<String> problem = ContainerSupport.problem();
        if (problem.isPresent()) {
            throw new IOException("this host cannot run containers: " + problem.get());
        }
        Path program = shim();
        Cgroups cgroups = Cgroups.ofHost();
        cgroups.removeLeftovers(cgroupPrefix + spec.name());
        List<Path> groups = cgroups.create(cgroupPrefix + spec.name());
        String warning = Cgroups.limit(groups, spec.memoryMib(), spec.cpus().count());
        ProcessBuilder shim = new ProcessBuilder(ShimCommand.of(plan, program, programs.resolve(AGENT), groups))
                .redirectInput(ProcessBuilder.Redirect.DISCARD.file())
                .redirectOutput(ProcessBuilder.Redirect.DISCARD);
        shim.environment().clear();
        shim.environment()
                .putAll(Map.of(
                        "SYSTEMD_LOG_TARGET",
                        "console",
                        "SYSTEMD_NSPAWN_LOCK",
                        "0",
                        "SYSTEMD_NSPAWN_TMPFS_TMP",
                        "0",
                        "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY",
                        cgroups.isUnified() ? "1" : "0"));
        // The agent installs the filter, before any program of the image runs.
        shim.environment().put("SYSTEMD_SECCOMP", "0");
        awaitReady(spec.name(), shim.start());
        return warning;
    }

    private static void awaitReady(String name, Process shim) throws IOException {
        CompletableFuture<Boolean> late =
                new CompletableFuture<Boolean>().completeOnTimeout(true, START_TIMEOUT_S, TimeUnit.SECONDS);
        var unused = late.thenApply(expired -> expired && shim.toHandle().destroyForcibly());
        List<String> errors = new ArrayList<>();
        try (BufferedReader output = shim.errorReader(StandardCharsets.UTF_8)) {
            for (String line; (line = output.readLine()) != null; ) {
                if (line.equals("ready")) {
                    return;
                }
                errors.add(line);
            }
        } finally {
            late.complete(false);
        }
        throw new IOException("cannot start container " + name + ": "
                + (late.join()
                        ? "it was not ready within " + START_TIMEOUT_S + " s"
                        : errors.isEmpty()
                                ? "it was killed while it started. Give it more memory"
                                : String.join("; ", errors)));
    }

    /** Returns the path of this build's shim. */
    Path shim() throws IOException {
        install();
        return programs.resolve(SHIM);
    }

    /** Replaces the programs of an earlier node process. Running containers keep theirs. */
    private synchronized void install() throws IOException {
        if (!installed) {
            Files.createDirectories(programs, OwnerOnly.directory());
            try (InputStream shim = ContainerLauncher.class.getResourceAsStream(SHIM)) {
                if (shim == null) {
                    throw new IOException(
                            "this build does not include the container shim: rebuild or reinstall Stardust");
                }
                install(SHIM, shim.readAllBytes());
            }
            install(AGENT, Initramfs.agent());
            installed = true;
        }
    }

    private void install(String name, byte[] program) throws IOException {
        AtomicWrite.to(programs.resolve(name))
                .viaSuffix(".new")
                .beforeRename(file -> Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwxr-xr-x")))
                .write(program);
    }

    /** Removes the cgroups that a killed shim has left, if any. */
    void removeCgroups(String name) throws IOException {
        if (Files.isDirectory(programs)) {
            Cgroups.ofHost().removeLeftovers(cgroupPrefix + name);
        }
    }
}
