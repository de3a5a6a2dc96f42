package dev.stardust.hypervisor.boot;

import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.channels.WritableByteChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Deque;
import java.util.List;
import java.util.Optional;

/**
 * Reads a CD image with an ISO 9660 file system (ECMA-119), using Rock Ridge names if present. Every extent is checked
 * against the image's size before it is read. The format stores numbers in both byte orders, and this class reads the
 * little-endian copy.
 */
public final class IsoImage implements Closeable {
    /** The sector size in bytes, which is also the only supported logical block size. */
    public static final int SECTOR_BYTES = 2048;

    private static final int FIRST_DESCRIPTOR = 16;
    private static final int MAX_DESCRIPTORS = 64;
    private static final int BOOT_RECORD = 0;
    private static final int PRIMARY = 1;
    private static final int TERMINATOR = 255;
    private static final String STANDARD = "CD001";

    private static final int VOLUME_ID = 40;
    private static final int VOLUME_ID_BYTES = 32;
    private static final int BLOCK_SIZE = 128;
    private static final int ROOT_RECORD = 156;
    private static final int ROOT_RECORD_BYTES = 34;

    private static final int MAX_DEPTH = 32;
    private static final int COPY_BYTES = 1 << 20;

    private final String name;
    private final ImageReader reader;
    private final long sizeBytes;
    private final Closeable resource;
    private final String volumeId;
    private final IsoDirectory directories;
    private final IsoFile root;
    private final List<ByteBuffer> bootRecords = new ArrayList<>();

    /**
     * Reads the volume descriptors of an image.
     *
     * @param name the image's name for error messages
     * @param sizeBytes the image's size
     * @throws BootException if it is not an ISO 9660 image
     */
    public IsoImage(String name, ImageReader reader, long sizeBytes) {
        this(name, reader, sizeBytes, () -> {});
    }

    private IsoImage(String name, ImageReader reader, long sizeBytes, Closeable resource) {
        this.name = name;
        this.reader = reader;
        this.sizeBytes = sizeBytes;
        this.resource = resource;
        ByteBuffer primary = readDescriptors();
        int blockSize = Short.toUnsignedInt(primary.getShort(BLOCK_SIZE));
        check(
                blockSize == SECTOR_BYTES,
                "has blocks of " + blockSize + " bytes, but only 2048-byte blocks are supported");
        volumeId = text(primary, VOLUME_ID, VOLUME_ID_BYTES);
        directories = new IsoDirectory(this);
        root = directories.root(primary.slice(ROOT_RECORD, ROOT_RECORD_BYTES).order(ByteOrder.LITTLE_ENDIAN));
    }

    /**
     * Opens an image in a file.
     *
     * @throws BootException if it cannot be read or is not an ISO 9660 image
     */
    public static IsoImage open(Path path) {
        try {
            FileChannel file = FileChannel.open(path, StandardOpenOption.READ);
            try {
                return new IsoImage(path.toString(), ImageReader.of(file), file.size(), file);
            } catch (RuntimeException | IOException e) {
                file.close();
                throw e;
            }
        } catch (IOException e) {
            throw new BootException("cannot read the ISO image " + path + ": " + e, e);
        }
    }

    private ByteBuffer readDescriptors() {
        ByteBuffer primary = null;
        for (int i = 0; i < MAX_DESCRIPTORS; i++) {
            long offset = (long) (FIRST_DESCRIPTOR + i) * SECTOR_BYTES;
            check(
                    offset <= sizeBytes - SECTOR_BYTES,
                    "is not an ISO 9660 image: the file is too short to contain the volume descriptors");
            ByteBuffer descriptor = bytes(offset, SECTOR_BYTES);
            check(
                    text(descriptor, 1, STANDARD.length()).equals(STANDARD),
                    "is not an ISO 9660 image: the signature CD001 is missing");
            int type = Byte.toUnsignedInt(descriptor.get(0));
            if (type == TERMINATOR) {
                break;
            } else if (type == BOOT_RECORD) {
                bootRecords.add(descriptor);
            } else if (type == PRIMARY && primary == null) {
                primary = descriptor;
            }
        }
        check(primary != null, "has no primary volume descriptor");
        return primary;
    }

    /** Returns the image's name for error messages. */
    public String name() {
        return name;
    }

    /** The volume's name, of printable ASCII. */
    public String volumeId() {
        return volumeId;
    }

    /** The boot record descriptors, a sector each. */
    List<ByteBuffer> bootRecords() {
        return bootRecords;
    }

    /**
     * Finds a file or directory. Matching ignores case if there is no exact match.
     *
     * @param path a slash-separated path from the root; may contain {@code .} and {@code ..}
     * @throws BootException if a directory in the path is damaged
     */
    public Optional<IsoFile> find(String path) {
        IsoFile at = root;
        for (String step : steps(path)) {
            Optional<IsoFile> next = at.isDirectory() ? directories.find(at, step) : Optional.empty();
            if (next.isEmpty()) {
                return next;
            }
            at = next.get();
        }
        return Optional.of(at);
    }

    private Deque<String> steps(String path) {
        Deque<String> steps = new ArrayDeque<>();
        for (String step : path.split("/", -1)) {
            if (step.equals("..")) {
                steps.pollLast();
            } else if (!step.isEmpty() && !step.equals(".")) {
                steps.addLast(step);
            }
        }
        check(steps.size() <= MAX_DEPTH, "cannot be searched for a path of more than " + MAX_DEPTH + " directories");
        return steps;
    }

    /**
     * Finds a file.
     *
     * @throws BootException if there is none
     */
    public IsoFile file(String path) {
        IsoFile file = find(path).orElseThrow(() -> new BootException(name + " has no file " + path));
        check(
                file.kind() != IsoFile.Kind.LINK,
                "has a symbolic link at " + path + ", which is not supported. Use the path of the link's target");
        check(file.kind() == IsoFile.Kind.FILE, "has a directory at " + path + ", but a file is required");
        return file;
    }

    /**
     * Reads a whole file.
     *
     * @throws BootException if it is longer than {@code maxBytes} or cannot be read
     */
    public byte[] read(IsoFile file, int maxBytes) {
        check(
                file.sizeBytes() <= maxBytes,
                "contains " + file.name() + " with " + file.sizeBytes() + " bytes, which exceeds the limit of "
                        + maxBytes + " bytes");
        ByteBuffer all = ByteBuffer.allocate((int) file.sizeBytes());
        for (IsoFile.Extent extent : file.extents()) {
            all.put(bytes(extent.offset(), (int) extent.bytes()));
        }
        return all.array();
    }

    /**
     * Copies a file to a channel.
     *
     * @throws IOException if writing fails
     */
    public void copy(IsoFile file, WritableByteChannel to) throws IOException {
        for (IsoFile.Extent extent : file.extents()) {
            for (long done = 0; done < extent.bytes(); done += COPY_BYTES) {
                ByteBuffer part = bytes(extent.offset() + done, (int) Math.min(COPY_BYTES, extent.bytes() - done));
                while (part.hasRemaining()) {
                    to.write(part);
                }
            }
        }
    }

    /** Returns a byte range after checking that it lies within the image. */
    IsoFile.Extent extent(long offset, long bytes) {
        check(
                offset >= 0 && bytes >= 0 && offset <= sizeBytes - bytes,
                "is truncated or damaged: it refers to " + bytes + " bytes at offset " + offset + ", beyond its end at "
                        + sizeBytes + ". Download or copy the file again");
        return new IsoFile.Extent(offset, bytes);
    }

    /** A copy of a part of the image, little-endian. */
    ByteBuffer bytes(long offset, int length) {
        extent(offset, length);
        ByteBuffer into = ByteBuffer.allocate(length).order(ByteOrder.LITTLE_ENDIAN);
        try {
            reader.read(offset, into);
        } catch (IOException e) {
            throw new BootException("cannot read " + name + ": " + e.getMessage(), e);
        }
        return into.flip();
    }

    /** Returns a text field without its padding. Characters other than printable ASCII become question marks. */
    static String text(ByteBuffer from, int at, int length) {
        byte[] bytes = Arrays.copyOfRange(from.array(), from.arrayOffset() + at, from.arrayOffset() + at + length);
        return new String(bytes, StandardCharsets.ISO_8859_1)
                .replaceAll("[\0 ]+$", "")
                .replaceAll("[^ -~]", "?");
    }

    void check(boolean ok, String otherwise) {
        if (!ok) {
            throw new BootException(name + " " + otherwise);
        }
    }

    @Override
    public void close() throws IOException {
        resource.close();
    }
}
