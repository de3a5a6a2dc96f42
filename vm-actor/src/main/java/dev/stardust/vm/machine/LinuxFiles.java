package dev.stardust.vm.machine;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ManifestFiles;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.vm.boot.initramfs.Initramfs;
import dev.stardust.vm.boot.initramfs.NfsRole;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.state.ImageLinux;
import dev.stardust.vm.state.ResolvedSpec;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.UUID;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveInputStream;

/**
 * Caches the kernels and initrds of Linux guests in the node's {@code boot} directory. Each file is built once for all
 * VMs, appears atomically, and is named after its content. Not thread-safe.
 */
final class LinuxFiles {
    private static final int ALIGNMENT = 4;
    private static final int AGENT_ID_DIGITS = 16;
    private static final String MODULES = "lib/modules/";

    private static volatile String agentId;

    private final Path directory;
    private final ChunkTier chunks;

    /** The attributes of the files that this process has built. Only these are known to match the chunk store. */
    private final Map<Path, Map<String, Object>> built = new HashMap<>();

    /** The files that this process has returned, most recent first. */
    private final List<Path> recent = new ArrayList<>();

    LinuxFiles(Path directory, ChunkTier chunks) {
        this.directory = directory;
        this.chunks = chunks;
    }

    /** Returns the kernel. With {@code verified}, a cached file that may have been changed is built again. */
    Path kernel(ImageLinux linux, boolean verified) throws IOException {
        return file(
                "kernel-" + linux.kernel().manifest(),
                verified,
                target ->
                        ManifestFiles.copy(chunks, ChunkId.ofHex(linux.kernel().manifest()), target));
    }

    /** Returns the initrd, with the guest agent added. */
    Path initrd(ImageLinux linux, boolean persistentMemory, NfsRole nfs, boolean verified) throws IOException {
        return file(
                initrdName(linux)
                        + (persistentMemory && linux.initrd() == null ? "-persistent" : "")
                        + (nfs == NfsRole.NONE || linux.initrd() != null
                                ? ""
                                : "-nfs-" + nfs.name().toLowerCase(Locale.ROOT)),
                verified,
                target -> {
                    if (linux.initrd() != null) {
                        withAgent(linux, target);
                    } else {
                        own(linux, persistentMemory, nfs, target);
                    }
                });
    }

    static NfsRole nfsRole(ResolvedSpec vm) {
        return vm.extras().fileServer() ? NfsRole.SERVER : vm.extras().usesNfs() ? NfsRole.CLIENT : NfsRole.NONE;
    }

    /** Returns a file name that identifies the initrd's content. */
    static String initrdName(ImageLinux linux) throws IOException {
        String modules = linux.modules() == null ? "none" : linux.modules().manifest();
        return "initrd-" + (linux.initrd() != null ? linux.initrd().manifest() : modules) + "-" + agentId();
    }

    /** Identifies the build of the guest agent. */
    private static String agentId() throws IOException {
        if (agentId == null) {
            agentId = Blake3.hash(Initramfs.agent()).hex().substring(0, AGENT_ID_DIGITS);
        }
        return agentId;
    }

    private Path file(String name, boolean verified, AtomicWrite.Step<Path> creator) throws IOException {
        Path file = directory.resolve(name);
        if (!Files.exists(file) || (verified && !attributes(file).equals(built.get(file)))) {
            Files.createDirectories(directory);
            AtomicWrite.to(file)
                    .via(directory.resolve("new-" + UUID.randomUUID()))
                    .create(creator);
            if (verified) {
                built.put(file, attributes(file));
            }
        }
        recent.remove(file);
        recent.add(0, file);
        return file;
    }

    /** Deletes all files but the {@code keep} most recently used and those that are {@code needed}. */
    void evict(int keep, List<Path> needed) throws IOException {
        recent.subList(Math.min(keep, recent.size()), recent.size()).clear();
        try (DirectoryStream<Path> files = Files.newDirectoryStream(directory, "{kernel,initrd,new}-*")) {
            for (Path file : files) {
                if (!recent.contains(file) && !needed.contains(file)) {
                    FileTree.delete(file);
                    built.remove(file);
                }
            }
        }
    }

    private static Map<String, Object> attributes(Path file) throws IOException {
        return Files.readAttributes(file, "unix:ino,size,ctime");
    }

    private void withAgent(ImageLinux linux, Path target) throws IOException {
        Path agent = target.resolveSibling(target.getFileName() + ".agent");
        try {
            ManifestFiles.copy(chunks, ChunkId.ofHex(linux.initrd().manifest()), target);
            Initramfs.agentOnly(agent);
            try (OutputStream out = Files.newOutputStream(target, StandardOpenOption.APPEND)) {
                long length = Files.size(target);
                out.write(new byte[(int) (-length & (ALIGNMENT - 1))]);
                Files.copy(agent, out);
            }
        } finally {
            Files.deleteIfExists(agent);
        }
    }

    private void own(ImageLinux linux, boolean persistentMemory, NfsRole nfs, Path target) throws IOException {
        if (linux.modules() == null) {
            Initramfs.own(null, target);
            return;
        }
        Path work = target.resolveSibling(target.getFileName() + ".modules");
        try {
            Path tar = Files.createDirectories(work).resolve("tar");
            ManifestFiles.copy(chunks, ChunkId.ofHex(linux.modules().manifest()), tar);
            Initramfs.own(unpack(tar, work), persistentMemory, nfs, target);
        } finally {
            FileTree.delete(work);
        }
    }

    /** Unpacks the kernel modules and returns their {@code lib/modules/VERSION} directory. */
    private static Path unpack(Path tar, Path into) throws IOException {
        Path root = null;
        try (InputStream in = Files.newInputStream(tar);
                TarArchiveInputStream entries = new TarArchiveInputStream(in)) {
            for (TarArchiveEntry entry = entries.getNextEntry(); entry != null; entry = entries.getNextEntry()) {
                String name = entry.getName();
                if (!entry.isFile() || !name.startsWith(MODULES)) {
                    continue;
                }
                Path file = into.resolve(name).normalize();
                String below = name.substring(MODULES.length());
                if (!file.startsWith(into.resolve(MODULES)) || below.indexOf('/') <= 0) {
                    throw new IOException(
                            "the kernel module archive contains " + name + ", which is outside its module directory");
                }
                root = into.resolve(MODULES).resolve(below.substring(0, below.indexOf('/')));
                Files.createDirectories(file.getParent());
                Files.copy(entries, file, StandardCopyOption.REPLACE_EXISTING);
            }
        }
        if (root == null) {
            throw new IOException("the kernel module archive has no files in " + MODULES);
        }
        return root;
    }
}
