package dev.stardust.vm.storage.bind;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.store.file.Tool;
import dev.stardust.cluster.json.JsonMappers;
import dev.stardust.vm.platform.Programs;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;

/**
 * Finds the host's virtiofsd and builds its command line. It supports the C version shipped with QEMU up to 7.2 and the
 * newer Rust version, whose options differ.
 *
 * @param path the program
 * @param help its {@code --help} output
 */
record Virtiofsd(Path path, String help) {
    private static final String NAME = "virtiofsd";

    /** The directories where packages register vhost-user backends; see QEMU's docs/interop/vhost-user.json. */
    private static final List<Path> REGISTERS =
            List.of(Path.of("/etc/qemu/vhost-user"), Path.of("/usr/share/qemu/vhost-user"));

    private static final long MAX_ENTRY_BYTES = 64 << 10;

    /**
     * Finds virtiofsd and reads its options.
     *
     * @throws IOException if it is missing; the message names the package to install
     */
    static Virtiofsd find() throws IOException {
        Optional<Path> found = Programs.find(NAME);
        for (Path register : REGISTERS) {
            found = found.isPresent() ? found : registered(register);
        }
        Path program = found.orElseThrow(() ->
                new IOException("sharing a host directory needs virtiofsd, which is not installed: install the package"
                        + " virtiofsd (on Debian 12, qemu-system-common)"));
        return new Virtiofsd(program, Tool.run(NAME, "to list its options", List.of(program.toString(), "--help")));
    }

    private static Optional<Path> registered(Path register) throws IOException {
        if (!Files.isDirectory(register)) {
            return Optional.empty();
        }
        TreeMap<Path, Path> programs = new TreeMap<>();
        try (DirectoryStream<Path> entries = Files.newDirectoryStream(register, "*.json")) {
            for (Path entry : entries) {
                JsonNode says = Files.size(entry) > MAX_ENTRY_BYTES
                        ? null
                        : JsonMappers.STRICT.readTree(Files.readAllBytes(entry));
                if (says != null && says.path("type").asText().equals("fs")) {
                    programs.put(entry, Path.of(says.path("binary").asText()));
                }
            }
        }
        return programs.values().stream().filter(Files::isExecutable).findFirst();
    }

    /**
     * Returns the command that serves a directory to one VM. The guest cannot create device nodes. Attribute caching is
     * off, so the guest sees host writes immediately; the newer virtiofsd then disables data caching too.
     *
     * @param root whether it runs as the host's root, which may raise its open file limit
     * @param mapsLayers whether the guest has a DAX window. Without data caching, it would send buffers in the window,
     *     which virtiofsd cannot read. The newer virtiofsd then also caches attributes for a second
     */
    List<String> command(Path directory, Path socket, boolean root, boolean mapsLayers) {
        List<String> all = new ArrayList<>(List.of(path.toString(), "--socket-path=" + socket));
        if (!root) {
            all.add("--rlimit-nofile=0");
        }
        if (help.contains("--shared-dir")) {
            all.addAll(List.of("--shared-dir=" + directory, "--sandbox=namespace", "--modcaps=-mknod"));
            all.addAll(List.of(mapsLayers ? "--cache=auto" : "--cache=never", "--log-level=error"));
            if (help.contains("--allow-mmap")) {
                all.add("--allow-mmap");
            }
        } else {
            String source = directory.toString().replace("\\", "\\\\").replace(",", "\\,");
            all.addAll(List.of("-f", "-o", "source=" + source, "-o", "sandbox=namespace,modcaps=-mknod"));
            all.addAll(List.of("-o", "cache=auto,timeout=0,announce_submounts,log_level=err"));
        }
        return all;
    }
}
