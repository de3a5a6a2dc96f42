package dev.stardust.chunk.format;

import dev.stardust.chunk.store.FreeSpaceReserve;
import dev.stardust.chunk.store.file.Tool;
import dev.stardust.hypervisor.sandbox.ToolSandbox;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/**
 * The disk formats of other hypervisors, which are detected by content and converted with {@code qemu-img}. An image
 * can reference other files, such as a backing file, and qemu-img would read those from the host. Such images are
 * rejected before qemu-img sees them.
 */
enum ForeignDisk {
    /** QEMU's format; see {@code docs/interop/qcow2.txt} in its sources. */
    QCOW2("qcow2") {
        @Override
        boolean is(FileChannel file) throws IOException {
            return begins(file, 0, "QFI\u00fb");
        }

        @Override
        String unsupportedReason(FileChannel file) throws IOException {
            ByteBuffer h = at(file, 0, 104);
            int version = h.getInt(4);
            if (version != 2 && version != 3) {
                return "uses qcow2 version " + version + ", but only versions 2 and 3 are supported";
            }
            if (h.getLong(8) != 0 || h.getInt(16) != 0) {
                return HAS_BACKING_FILE;
            }
            if (h.getInt(32) != 0) {
                return "is encrypted: decrypt it first";
            }
            boolean external = version == 3 && (h.getLong(72) & 1 << 2) != 0;
            return external ? HAS_EXTERNAL_DATA : null;
        }

        @Override
        void requireComplete(ImageFile file) throws IOException {
            Qcow2Tables.check(file);
        }
    },
    /** VMware's single-file format. */
    VMDK("vmdk") {
        @Override
        boolean is(FileChannel file) throws IOException {
            return begins(file, 0, "KDMV") || begins(file, 0, "COWD") || begins(file, 0, "# Disk DescriptorFile");
        }

        @Override
        String unsupportedReason(FileChannel file) throws IOException {
            // With a capacity of 0, the file is only a descriptor for data in other files.
            boolean data = begins(file, 0, "KDMV")
                    && at(file, 0, 20).order(ByteOrder.LITTLE_ENDIAN).getLong(12) != 0;
            if (!data) {
                return begins(file, 0, "COWD") ? "uses an unsupported VMDK version" : HAS_EXTERNAL_DATA;
            }
            long described = at(file, 28, 8).order(ByteOrder.LITTLE_ENDIAN).getLong(0) * SECTOR_BYTES;
            boolean over = text(file, SECTOR_BYTES).contains(PARENT)
                    || text(file, described).contains(PARENT);
            return over ? HAS_BACKING_FILE : null;
        }

        @Override
        void requireComplete(ImageFile file) throws IOException {
            BlockTables.checkVmdk(file);
        }
    },
    /** VirtualBox's. */
    VDI("vdi") {
        @Override
        boolean is(FileChannel file) throws IOException {
            return begins(file, 64, "\u007f\u0010\u00da\u00be");
        }

        @Override
        String unsupportedReason(FileChannel file) throws IOException {
            return at(file, 76, 4).order(ByteOrder.LITTLE_ENDIAN).getInt(0) > 2 ? HAS_BACKING_FILE : null;
        }

        @Override
        void requireComplete(ImageFile file) throws IOException {
            BlockTables.checkVdi(file);
        }
    },
    /** Hyper-V's newer one. */
    VHDX("vhdx") {
        @Override
        boolean is(FileChannel file) throws IOException {
            return begins(file, 0, "vhdxfile");
        }

        @Override
        void requireComplete(ImageFile file) throws IOException {
            BlockTables.checkVhdx(file);
        }
    },
    /**
     * The older format of Virtual PC and Hyper-V, with a footer in its last sector. Its geometry rounds the size down.
     */
    VHD("vpc,force_size_calc=current_size") {
        @Override
        boolean is(FileChannel file) throws IOException {
            return begins(file, footer(file), COOKIE);
        }

        @Override
        String unsupportedReason(FileChannel file) throws IOException {
            return at(file, footer(file) + 60, 4).getInt(0) > 3 ? HAS_BACKING_FILE : null;
        }

        @Override
        void requireComplete(ImageFile file) throws IOException {
            BlockTables.checkVhd(file, file.hasMagic(0, COOKIE) ? 0 : file.size() - SECTOR_BYTES);
        }

        private long footer(FileChannel file) throws IOException {
            return begins(file, 0, COOKIE) ? 0 : Math.max(0, file.size() - SECTOR_BYTES);
        }
    };

    private static final int SECTOR_BYTES = 512;
    private static final String COOKIE = "conectix";
    private static final String PARENT = "parentFileNameHint";
    private static final int DESCRIPTION_BYTES = 20 * 512;

    private static final String HAS_BACKING_FILE =
            "holds only the changes to another image (a backing file or snapshot): flatten it first"
                    + " with 'qemu-img convert -O qcow2' on a host that has both images";

    private static final String HAS_EXTERNAL_DATA =
            "keeps its data in another file: convert it first with 'qemu-img convert -O qcow2' on a"
                    + " host that has both files";

    private final String driver;

    ForeignDisk(String driver) {
        this.driver = driver;
    }

    abstract boolean is(FileChannel file) throws IOException;

    /** Fails if the file refers to data beyond its end, which qemu-img would read as zeros. */
    abstract void requireComplete(ImageFile file) throws IOException;

    /** Returns why the image is unsupported, as a phrase that follows the file's name; null if it is supported. */
    String unsupportedReason(FileChannel file) throws IOException {
        return null;
    }

    /** The format of a file, if it is one of these. */
    static Optional<ForeignDisk> of(Path path) throws IOException {
        try (FileChannel file = FileChannel.open(path)) {
            for (ForeignDisk format : values()) {
                if (format.is(file)) {
                    return Optional.of(format);
                }
            }
            return Optional.empty();
        }
    }

    /**
     * Writes the disk that {@code image} holds into a new raw, sparse file.
     *
     * @throws IOException when the image is damaged, needs other files, is encrypted or of a newer version
     */
    void convert(Path image, Path raw) throws IOException {
        try (FileChannel file = FileChannel.open(image);
                ImageFile checked = new ImageFile(image)) {
            checked.require(0, SECTOR_BYTES, "its header");
            String wrong = unsupportedReason(file);
            if (wrong != null) {
                throw new IOException(image + " " + wrong);
            }
            requireComplete(checked);
        }
        // A relative name may look like one of QEMU's protocols.
        String file = image.toAbsolutePath().toString().replace(",", ",,");
        Tool.run(
                "qemu-utils",
                "to read " + image,
                List.of(
                        "qemu-img",
                        "convert",
                        "--image-opts",
                        "driver=" + driver + ",file.driver=file,file.filename=" + file,
                        "-O",
                        "raw",
                        "-S",
                        "4k",
                        raw.toString()),
                new ToolSandbox().read(image).create(raw),
                stdin -> {},
                () -> FreeSpaceReserve.require(raw.getParent()));
    }

    /** Reads up to {@code length} bytes. */
    static ByteBuffer at(FileChannel file, long position, int length) throws IOException {
        ByteBuffer bytes = ByteBuffer.allocate(length);
        while (bytes.hasRemaining() && position >= 0 && file.read(bytes, position + bytes.position()) > 0) {
            // A read may return fewer bytes.
        }
        return bytes.flip();
    }

    private static boolean begins(FileChannel file, long position, String with) throws IOException {
        byte[] wanted = with.getBytes(StandardCharsets.ISO_8859_1);
        return ByteBuffer.wrap(wanted).equals(at(file, position, wanted.length));
    }

    private static String text(FileChannel file, long position) throws IOException {
        return StandardCharsets.ISO_8859_1
                .decode(at(file, position, DESCRIPTION_BYTES))
                .toString();
    }
}
