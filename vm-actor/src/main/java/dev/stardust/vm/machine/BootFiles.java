package dev.stardust.vm.machine;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ManifestFiles;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.volume.ManifestVolume;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.boot.IsoBootConfig;
import dev.stardust.vm.boot.initramfs.NfsRole;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.StoredBootFile;
import dev.stardust.vm.state.ImageLinux;
import dev.stardust.vm.state.KernelEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.storage.IsoVolume;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;

/** Prepares the kernel, initrd or BIOS that a VM boots, as files that its worker process can read. */
final class BootFiles {
    /** From the Debian package seabios. */
    private static final String SEABIOS = "/usr/share/seabios/bios-256k.bin";

    /** The least memory that Linux needs in addition to its kernel and initrd. */
    private static final int LINUX_MIB = 16;

    /** A larger kernel file contains symbols, which are not loaded. */
    private static final long MAX_KERNEL_BYTES = 54 << 20;

    /** How many shared kernels and initrds an encrypted host keeps in memory after their VMs have booted. */
    private static final int CACHED_FILES = 4;

    private final Path root;
    private final boolean inMemory;

    /** The files below the root that each starting VM needs. Empty unless the root is in memory. */
    private final Map<String, List<Path>> inUse = new ConcurrentHashMap<>();

    private final LinuxFiles linuxFiles;
    private final ChunkTier chunks;

    BootFiles(Path data, ChunkTier chunks) {
        root = DataLayout.bootFiles(data);
        inMemory = DataLayout.isEncrypted(data);
        linuxFiles = new LinuxFiles(root, chunks);
        this.chunks = chunks;
    }

    /**
     * Prepares the boot files of a VM. Call {@link #release} afterwards, even if this fails.
     *
     * @param dir the VM's directory, which receives the files that are not shared, unless the host is encrypted
     * @param commandLine returns the kernel command line, if the VM boots Linux from an image
     */
    Boot prepare(ResolvedSpec spec, Path dir, Supplier<String> commandLine) throws IOException {
        Boot boot = spec.boot();
        if (spec.linux() != null) {
            return linux(spec, commandLine.get());
        }
        if (boot.protocol() == BootSpec.Protocol.BIOS) {
            return boot.withFiles(copied("BIOS", SEABIOS, dir), null);
        }
        Path copies = dir;
        if (inMemory) {
            copies = Files.createDirectories(copiesInMemory(spec.name()));
            inUse.put(spec.name(), List.of(copies));
        }
        if (boot.kernel() == null && spec.extras().cd() != null) {
            return fromCd(spec, copies);
        }
        String kernel =
                boot.kernel() == null ? TestGuestFile.extract(dir).toString() : copied("kernel", boot.kernel(), copies);
        List<Boot.Loaded> modules = new ArrayList<>();
        for (Boot.Loaded module : boot.modules()) {
            String name = "module-" + modules.size();
            modules.add(new Boot.Loaded(copied(name, module.path(), copies), module.args()));
            if (inMemory) {
                // QEMU opens modules by name in the VM's directory.
                Files.deleteIfExists(dir.resolve(name));
                Files.createSymbolicLink(dir.resolve(name), copies.resolve(name).toAbsolutePath());
            }
        }
        return boot.withModules(modules)
                .withFiles(kernel, boot.initrd() == null ? null : copied("initrd", boot.initrd(), copies));
    }

    private Path copiesInMemory(String vm) {
        return root.resolve("vm-" + vm);
    }

    boolean needsRelease(String vm) {
        return inUse.containsKey(vm);
    }

    /** Frees the memory of a VM's boot files. A machine reads these files only while it is being created. */
    void release(String vm) throws IOException {
        inUse.remove(vm);
        FileTree.delete(copiesInMemory(vm));
    }

    /** Boots the kernel of the VM's image. All VMs of the image share these files. */
    private synchronized Boot linux(ResolvedSpec spec, String commandLine) throws IOException {
        Path kernel = linuxFiles.kernel(spec.linux(), spec.hasSecureBoot());
        boolean needsPmem = spec.extras().persistentMemory() != null || DaxWindows.sizeBytes(spec) > 0;
        Path initrd = linuxFiles.initrd(spec.linux(), needsPmem, LinuxFiles.nfsRole(spec), spec.hasSecureBoot());
        if (inMemory) {
            inUse.put(spec.name(), List.of(kernel, initrd));
            linuxFiles.evict(
                    CACHED_FILES, inUse.values().stream().flatMap(List::stream).toList());
        }
        requireMemory(spec, Files.size(kernel), Files.size(initrd));
        return Boot.of(kernel.toString(), commandLine).withFiles(kernel.toString(), initrd.toString());
    }

    synchronized void copy(KernelEntry kernel, Path directory) throws IOException {
        ImageLinux linux = new ImageLinux(kernel.image(), null, kernel.modules(), null, null, null, "");
        Files.copy(linuxFiles.kernel(linux, false), directory.resolve("kernel"));
        Files.copy(linuxFiles.initrd(linux, false, NfsRole.NONE, false), directory.resolve("initrd"));
    }

    /** A guest without enough memory to unpack its kernel and initrd would panic after a few seconds. */
    private static void requireMemory(ResolvedSpec spec, long kernelBytes, long initrdBytes) {
        long leastMib = ((Math.min(kernelBytes, MAX_KERNEL_BYTES) + 2 * initrdBytes) >> 20) + LINUX_MIB;
        if (spec.memoryMib() < leastMib) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "VM " + spec.name() + " has " + spec.memoryMib()
                            + " MiB of memory, but its Linux kernel needs at least " + leastMib
                            + " MiB to boot. Raise --memory");
        }
    }

    private Boot fromCd(ResolvedSpec spec, Path dir) throws IOException {
        Boot boot = spec.boot();
        IsoBootConfig.Extracted found = IsoVolume.extract(
                "the CD of VM " + spec.name(),
                ManifestVolume.of(ManifestStore.read(ChunkId.ofHex(spec.extras().cd()), chunks), chunks),
                boot.isoEntry(),
                dir);
        return boot.withFiles(found.kernel().toString(), Objects.toString(found.initrd(), null))
                .withArgs(found.commandLine());
    }

    private String copied(String what, String file, Path dir) throws IOException {
        Optional<StoredBootFile> stored = StoredBootFile.named(file);
        if (stored.isPresent()) {
            Path copy = dir.resolve(what);
            Files.deleteIfExists(copy);
            ManifestFiles.copy(chunks, ChunkId.ofHex(stored.get().manifest()), copy);
            return copy.toString();
        }
        Path source = Path.of(file);
        if (!Files.isReadable(source) || !Files.isRegularFile(source)) {
            throw new IOException("cannot read " + what + " " + file + " on this host: "
                    + (file.equals(SEABIOS)
                            ? "install the package seabios"
                            : "copy the file to the host that runs the VM"));
        }
        return Files.copy(source, dir.resolve(what), StandardCopyOption.REPLACE_EXISTING)
                .toString();
    }
}
