package dev.stardust.chaos.linux;

import dev.stardust.chunk.store.NativeFile;
import dev.stardust.hypervisor.libc.Errno;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Measures with mincore(2) how much of a node's image layers is in the host's page cache. Needs root.
 *
 * @param sizeBytes the size of the layer files
 * @param layerFileBytes cached in the layer files
 * @param mountBytes cached in the files of a container's erofs mounts
 */
public record LayerCache(long sizeBytes, long layerFileBytes, long mountBytes) {
    private static final int SYS_MINCORE = 27;
    private static final int PAGE_BYTES = 4096;

    /** Measures the layers of a running container. */
    public static LayerCache of(LocalCluster.Member host, String container) throws IOException {
        ProcessHandle shim = shim(host, container);
        List<String> arguments = List.of(shim.info().arguments().orElseThrow());
        long size = 0;
        long layerFiles = 0;
        long mounts = 0;
        for (int i = 0, layer = 0; i < arguments.indexOf("--"); i++) {
            if (arguments.get(i).equals("layer")) {
                size += Files.size(Path.of(arguments.get(i + 1)));
                layerFiles += cachedBelow(Path.of(arguments.get(i + 1)));
                mounts += cachedBelow(Path.of("/proc/" + shim.pid() + "/root/run/" + layer++));
            }
        }
        return new LayerCache(size, layerFiles, mounts);
    }

    /** Finds the shim of a running container. Its helpers have the same command line. */
    static ProcessHandle shim(LocalCluster.Member host, String container) {
        String start = "stardust-shim " + host.vmDirectory(container) + " ";
        Predicate<ProcessHandle> isShim =
                process -> process.info().commandLine().orElse("").contains(start);
        return ProcessHandle.allProcesses()
                .filter(isShim)
                .filter(process -> process.parent().filter(isShim).isEmpty())
                .findFirst()
                .orElseThrow();
    }

    public long totalBytes() {
        return layerFileBytes + mountBytes;
    }

    private static long cachedBelow(Path top) throws IOException {
        Set<Object> seen = new HashSet<>();
        long bytes = 0;
        try (Stream<Path> paths = Files.walk(top)) {
            for (Path path : paths.toList()) {
                BasicFileAttributes file =
                        Files.readAttributes(path, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
                if (file.isRegularFile() && file.size() > 0 && seen.add(file.fileKey())) {
                    bytes += cached(path, file.size());
                }
            }
        }
        return bytes;
    }

    private static long cached(Path path, long sizeBytes) throws IOException {
        ByteBuffer resident = ByteBuffer.allocateDirect((int) ((sizeBytes + PAGE_BYTES - 1) / PAGE_BYTES));
        try (NativeFile file = NativeFile.openRead(path);
                MappedMemory pages = file.map(false)) {
            if (Libc.C.syscall(SYS_MINCORE, pages.address(), sizeBytes, Libc.address(resident), 0, 0, 0) < 0) {
                throw new IOException("cannot find the cached pages of " + path + ": " + Errno.text(Libc.errno()));
            }
        }
        return IntStream.range(0, resident.limit())
                        .filter(i -> (resident.get(i) & 1) != 0)
                        .count()
                * PAGE_BYTES;
    }
}
