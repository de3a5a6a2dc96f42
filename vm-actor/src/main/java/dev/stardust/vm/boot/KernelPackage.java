package dev.stardust.vm.boot;

import dev.stardust.chunk.format.CheckedTar;
import dev.stardust.chunk.format.Compressed;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import org.apache.commons.compress.archivers.ar.ArArchiveEntry;
import org.apache.commons.compress.archivers.ar.ArArchiveInputStream;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;

/**
 * Extracts the kernel and modules from a Debian kernel package, an ar archive whose data.tar contains {@code
 * boot/vmlinuz-VERSION}.
 */
final class KernelPackage {
    private static final byte[] MAGIC = "!<arch>\n".getBytes(StandardCharsets.US_ASCII);

    private KernelPackage() {}

    /** Whether a file is a Debian package, or another ar archive. */
    static boolean is(Path file) throws IOException {
        try (InputStream in = Files.newInputStream(file)) {
            return Arrays.equals(in.readNBytes(MAGIC.length), MAGIC);
        }
    }

    /**
     * Extracts the kernel and its modules.
     *
     * @param kernel the file to create
     */
    static void unpack(Path deb, Path kernel, ModuleCollector modules) throws IOException {
        try (ArArchiveInputStream ar = new ArArchiveInputStream(Files.newInputStream(deb))) {
            boolean hasData = false;
            for (ArArchiveEntry e = ar.getNextEntry(); e != null; e = ar.getNextEntry()) {
                if (e.getName().startsWith("data.tar")) {
                    unpackData(ar, kernel, modules);
                    hasData = true;
                    break;
                }
            }
            if (!hasData) {
                throw new IOException("the package contains no data.tar");
            }
        } catch (IOException | IllegalArgumentException e) {
            throw BadKernelException.unreadable(deb, e);
        }
        if (!Files.exists(kernel)) {
            throw new BadKernelException(
                    deb + " has no boot/vmlinuz-VERSION: specify a versioned kernel package such as"
                            + " linux-image-6.1.0-18-cloud-amd64, not a metapackage such as linux-image-cloud-amd64");
        }
    }

    private static void unpackData(InputStream data, Path kernel, ModuleCollector modules) throws IOException {
        CheckedTar tar = new CheckedTar(Compressed.unpacked(data), StandardCharsets.UTF_8);
        for (TarArchiveEntry e = tar.getNextEntry(); e != null; e = tar.getNextEntry()) {
            String name = ModuleCollector.normal(e.getName());
            if (!e.isFile()) {
                continue;
            }
            if (name.matches("boot/vmlinuz-[^/]{1,100}")) {
                if (Files.exists(kernel)) {
                    throw new BadKernelException("the package has more than one kernel");
                }
                copy(tar, kernel);
            } else {
                modules.add(name, tar);
            }
        }
        tar.verifyRest();
    }

    private static void copy(InputStream from, Path kernel) throws IOException {
        byte[] bytes = from.readNBytes(KernelImage.MAX_PACKED_BYTES + 1);
        if (bytes.length > KernelImage.MAX_PACKED_BYTES) {
            throw new BadKernelException(
                    "the package's kernel is larger than " + KernelImage.MAX_PACKED_BYTES + " bytes");
        }
        try (OutputStream out =
                Files.newOutputStream(kernel, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
            out.write(bytes);
        }
    }
}
