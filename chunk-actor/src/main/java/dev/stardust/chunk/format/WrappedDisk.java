package dev.stardust.chunk.format;

import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.FreeSpaceReserve;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.Comparator;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.zip.CRC32;
import java.util.zip.CheckedInputStream;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import org.apache.commons.codec.digest.DigestUtils;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;

/**
 * Extracts a disk image from the wrapper in which it is distributed: a compressed file, a zip, an OVA, a Vagrant box or
 * a cloud image tar.
 */
final class WrappedDisk {
    private static final Pattern DISK = Pattern.compile("(?i).*\\.(vmdk|vhdx?|vdi|qcow2?|img|raw|iso)(\\.gz)?");

    /** The first entry of an archive that holds a disk: an OVF descriptor, Vagrant metadata, or the disk itself. */
    private static final Pattern DESCRIPTION =
            Pattern.compile("(?i)(\\./)?([^/]+\\.(ovf|vmdk|qcow2|img|raw)|Vagrantfile|metadata\\.json|info\\.json)");

    private static final int PIECE_BYTES = 1 << 16;
    private static final byte[] ZEROS = new byte[PIECE_BYTES];

    private WrappedDisk() {}

    /**
     * Removes one level of wrapping.
     *
     * @param directory receives the content as a sparse file
     * @return that file, which the caller must delete; null if the source is not wrapped
     * @throws BadArchiveException if the wrapper is damaged or contains no disk
     */
    static Path unwrapped(Path from, Path directory) throws IOException {
        if (!Files.isRegularFile(from)) {
            return null;
        }
        Path to = Files.createTempFile(Files.createDirectories(directory), "unwrapped-", "");
        boolean done = false;
        try {
            done = unwrap(from, to);
            return done ? to : null;
        } finally {
            if (!done) {
                Files.delete(to);
            }
        }
    }

    private static boolean unwrap(Path from, Path to) throws IOException {
        if (isZip(from)) {
            ofZip(from, to);
            return true;
        }
        if (ArchiveImage.is(from)) {
            return ofAppliance(from, to);
        }
        try (InputStream file = Files.newInputStream(from);
                InputStream in = reading(from, () -> Compressed.unpacked(file))) {
            if (in instanceof BufferedInputStream) {
                return false;
            }
            copy(from, in, to, ArchiveImage.MAX_BYTES);
            return true;
        }
    }

    private static boolean isZip(Path file) throws IOException {
        try (InputStream in = Files.newInputStream(file)) {
            return Arrays.equals(in.readNBytes(4), new byte[] {'P', 'K', 3, 4});
        }
    }

    private static void ofZip(Path from, Path to) throws IOException {
        try (ZipFile zip = reading(from, () -> new ZipFile(from.toFile()))) {
            ZipEntry disk = zip.stream()
                    .filter(entry -> !entry.isDirectory())
                    .max(Comparator.comparingLong(ZipEntry::getSize))
                    .orElseThrow(() -> new BadArchiveException(from + " is an empty zip archive"));
            // ZipFile does not verify checksums.
            try (CheckedInputStream in =
                    new CheckedInputStream(reading(from, () -> zip.getInputStream(disk)), new CRC32())) {
                copy(from, in, to, ArchiveImage.MAX_BYTES);
                if (in.getChecksum().getValue() != disk.getCrc()) {
                    throw wrongChecksum(from, "the zip");
                }
            }
        }
    }

    private static boolean ofAppliance(Path from, Path to) throws IOException {
        try (CheckedTar in = new CheckedTar(Compressed.unpacked(Files.newInputStream(from)), StandardCharsets.UTF_8)) {
            TarArchiveEntry entry = reading(from, in::getNextEntry);
            while (entry != null && entry.isDirectory() && entry.getName().matches("\\.?/*")) {
                entry = reading(from, in::getNextEntry);
            }
            if (entry == null
                    || !entry.isFile()
                    || !DESCRIPTION.matcher(entry.getName()).matches()) {
                return false;
            }
            boolean appliance = entry.getName().toLowerCase(Locale.ROOT).endsWith(".ovf");
            boolean alone = DISK.matcher(entry.getName()).matches();
            String disk = null;
            String manifest = "";
            for (; entry != null; entry = reading(from, in::getNextEntry)) {
                if (disk != null && alone) {
                    return false; // An archive that starts with a disk and has more in it is a tree of files.
                }
                if (disk == null
                        && entry.isFile()
                        && DISK.matcher(entry.getName()).matches()) {
                    disk = entry.getName();
                    copy(from, in, to, ArchiveImage.MAX_BYTES);
                    if (appliance) {
                        in.allowMissingEndMarker(); // Only this disk is imported, and it is complete.
                    }
                } else if (appliance && entry.getName().endsWith(".mf")) {
                    manifest = new String(reading(from, () -> in.readNBytes(PIECE_BYTES)), StandardCharsets.UTF_8);
                }
            }
            if (disk == null && appliance) {
                throw new BadArchiveException(from + " is an appliance (OVA) without a disk");
            }
            if (disk == null) {
                return false;
            }
            reading(from, () -> {
                in.verifyRest();
                return null;
            });
            verifyDigest(from, manifest, disk, to);
            return true;
        }
    }

    /** Compares the disk of an OVA with its line in the manifest, such as {@code SHA256(disk.vmdk)= 3f...}, if there is one. */
    private static void verifyDigest(Path from, String manifest, String name, Path disk) throws IOException {
        Matcher line = Pattern.compile("SHA(1|256|512) ?\\(" + Pattern.quote(name) + "\\) ?= ?(\\p{XDigit}+)")
                .matcher(manifest);
        if (line.find()) {
            try (InputStream in = Files.newInputStream(disk)) {
                if (!new DigestUtils("SHA-" + line.group(1)).digestAsHex(in).equalsIgnoreCase(line.group(2))) {
                    throw wrongChecksum(from, "the OVA's manifest");
                }
            }
        }
    }

    private static BadArchiveException wrongChecksum(Path from, String where) {
        return new BadArchiveException(
                from + " is damaged: the disk does not match its checksum in " + where + ". " + ImageFile.COPY_AGAIN);
    }

    /** Copies a stream into the empty file {@code to}, leaving holes for zeros; fails beyond {@code maxBytes} of other data. */
    static void copy(Path from, InputStream in, Path to, long maxBytes) throws IOException {
        byte[] piece = new byte[PIECE_BYTES];
        long size = 0;
        long written = 0;
        FreeSpaceReserve reserve = new FreeSpaceReserve(to.getParent());
        try (FileChannel out = FileChannel.open(to, StandardOpenOption.WRITE)) {
            int n;
            while ((n = reading(from, () -> in.readNBytes(piece, 0, piece.length))) > 0) {
                boolean last = n < piece.length;
                if (last || !Arrays.equals(piece, ZEROS)) {
                    for (ByteBuffer bytes = ByteBuffer.wrap(piece, 0, n); bytes.hasRemaining(); ) {
                        out.write(bytes, size + bytes.position());
                    }
                    reserve.recordWrite(n);
                    written += n;
                }
                size += n;
                if (written > maxBytes || size > Manifest.MAX_SIZE_BYTES) {
                    throw new BadArchiveException(from + " contains more than " + (maxBytes >> 30)
                            + " GiB of data: unpack it first, then import the unpacked file");
                }
            }
            if (size > out.size()) {
                out.write(ByteBuffer.wrap(new byte[1]), size - 1);
            }
        }
    }

    @FunctionalInterface
    private interface Reading<T> {
        T read() throws IOException;
    }

    /** Runs a read, and reports any failure as damage to the wrapper. */
    private static <T> T reading(Path from, Reading<T> what) throws BadArchiveException {
        try {
            return what.read();
        } catch (IOException | IllegalArgumentException e) {
            String why = e.getMessage() == null ? e.toString() : e.getMessage();
            throw new BadArchiveException(from + " is damaged or cut short: " + why + ". " + ImageFile.COPY_AGAIN, e);
        }
    }
}
