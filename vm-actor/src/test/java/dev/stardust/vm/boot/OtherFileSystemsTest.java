package dev.stardust.vm.boot;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.store.file.Tool;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests the disk layouts of Fedora, SUSE and Arch, on file systems created by their real tools. */
class OtherFileSystemsTest {
    private static final int MIB = 1 << 20;
    private static final String VERSION = "6.8.5-301.fc40.x86_64";

    @TempDir
    Path dir;

    private Path file(String name, String content) throws IOException {
        Path file = dir.resolve(name);
        Files.createDirectories(file.getParent());
        return Files.writeString(file, content);
    }

    private static void run(String... command) throws IOException {
        Tool.run("nothing", "for a test", List.of(command));
    }

    private Path empty(String name, int mib) throws IOException {
        Path file = dir.resolve(name);
        run("truncate", "-s", mib + "M", file.toString());
        return file;
    }

    private Path ext4(String name, String tree, int mib) throws IOException {
        Path file = empty(name, mib);
        run(
                Tool.ofSystem("mke2fs"),
                "-q",
                "-F",
                "-t",
                "ext4",
                "-d",
                dir.resolve(tree).toString(),
                file.toString());
        return file;
    }

    /** A disk with these partitions, the first at 1 MiB. */
    private Path disk(Path... partitions) throws IOException {
        Path disk = dir.resolve("disk");
        ByteBuffer mbr = ByteBuffer.allocate(512).order(ByteOrder.LITTLE_ENDIAN);
        mbr.putInt(0x1b8, 0xabcd).putShort(0x1fe, (short) 0xaa55);
        Files.write(disk, mbr.array());
        int start = 1;
        for (int i = 0; i < partitions.length; i++) {
            int sizeMib = (int) (Files.size(partitions[i]) / MIB);
            run(
                    "dd",
                    "status=none",
                    "bs=1M",
                    "conv=sparse,notrunc",
                    "seek=" + start,
                    "if=" + partitions[i],
                    "of=" + disk);
            mbr.put(0x1be + 16 * i + 4, (byte) 0x83);
            mbr.putInt(0x1be + 16 * i + 8, start * 2048).putInt(0x1be + 16 * i + 12, sizeMib * 2048);
            start += sizeMib;
        }
        try (FileChannel out = FileChannel.open(disk, StandardOpenOption.WRITE)) {
            out.write(mbr, 0);
            out.write(ByteBuffer.wrap(new byte[1]), (long) start * MIB - 1);
        }
        return disk;
    }

    private FoundSystem find(Path disk) throws IOException {
        return SystemFinder.find(disk, Files.createTempDirectory(dir, "work"));
    }

    private static String text(Path file) throws IOException {
        return Files.readString(file, StandardCharsets.UTF_8);
    }

    /**
     * The root is a subvolume, which looks like a directory from the top level. The boot menu is on a separate
     * partition.
     */
    @Test
    void fedoraOnBtrfsBootsItsMenuEntry() throws IOException {
        file("root/root/usr/lib/os-release", "PRETTY_NAME=\"Fedora Linux 40\"\n");
        file("root/root/usr/sbin/init", "#!");
        file("root/home/user/x", "x");
        Path root = empty("btrfs", 128);
        run(Tool.ofSystem("mkfs.btrfs"), "-q", "--rootdir", dir.resolve("root").toString(), root.toString());
        file("boot/vmlinuz-" + VERSION, "kernel");
        file("boot/vmlinuz-6.9.0", "one that the menu has not");
        file("boot/initramfs-6.9.0.img", "x");
        file("boot/initramfs-" + VERSION + ".img", "initrd");
        file("boot/microcode.img", "cpu");
        file("boot/grub2/grubenv", "# GRUB Environment Block\nkernelopts=root=UUID=1 ro net.ifnames=0 \n######");
        file("boot/loader/entries/ab-0-rescue.conf", "linux /vmlinuz-0-rescue-ab\ninitrd /initramfs-0-rescue-ab.img\n");
        file(
                "boot/loader/entries/ab-" + VERSION + ".conf",
                "title Fedora\nlinux /vmlinuz-" + VERSION + "\ninitrd /microcode.img /initramfs-" + VERSION
                        + ".img $tuned_initrd\noptions $kernelopts rhgb quiet\n");
        FoundSystem found = find(disk(ext4("ext", "boot", 16), root));
        assertEquals(List.of(), found.notes());
        assertEquals("Fedora Linux 40", found.name());
        assertEquals("PARTUUID=0000abcd-02", found.root());
        assertEquals("btrfs", found.rootType());
        assertEquals("/sbin/init", found.init());
        assertEquals(VERSION, found.kernel().version());
        assertEquals("kernel", text(found.kernel().kernel()));
        assertEquals("cpu\0initrd", text(found.kernel().initrd()), "the second begins at a multiple of four bytes");
        assertEquals("net.ifnames=0 rhgb rootflags=subvol=root stardust.rootflags=subvol=root", found.args());
    }

    @Test
    void findsKernelInXfsRoot() throws IOException {
        Path release = file("os-release", "PRETTY_NAME=\"Rocky Linux 9\"\n");
        Path kernel = file("kernel", "kernel");
        Path files = file(
                "files",
                String.join(
                        "\n",
                        "/nothing",
                        "0 0",
                        "d--755 0 0",
                        "etc d--755 0 0",
                        "os-release ---644 0 0 " + release,
                        "$",
                        "boot d--755 0 0",
                        "vmlinuz-5.14 ---755 0 0 " + kernel,
                        "initramfs-5.14.img ---600 0 0 " + kernel,
                        "$",
                        "$",
                        ""));
        Path root = empty("xfs", 320);
        run(
                Tool.ofSystem("mkfs.xfs"),
                "-q",
                "-m",
                "uuid=11111111-2222-3333-4444-555555555555",
                "-p",
                files.toString(),
                root.toString());
        FoundSystem found = find(root);
        assertEquals("Rocky Linux 9", found.name());
        assertEquals("xfs", found.rootType());
        assertEquals("/dev/vda", found.root());
        assertEquals("5.14", found.kernel().version());
        assertEquals("kernel", text(found.kernel().initrd()));
    }

    @Test
    void aRootInALogicalVolumeIsFound() throws IOException {
        file("root/etc/os-release", "PRETTY_NAME=\"Alma\"\n");
        file("boot/vmlinuz-5", "kernel");
        file("boot/initramfs-5.img", "initrd");
        Path volume = ext4("volume", "root", 16);
        Path group = dir.resolve("group");
        Files.write(group, TestLvm.begin("vg-a", "root", 4));
        Files.write(group, Files.readAllBytes(volume), StandardOpenOption.APPEND);
        FoundSystem found = find(disk(ext4("ext", "boot", 16), group));
        assertEquals(List.of(), found.notes());
        assertEquals("Alma", found.name());
        assertEquals("/dev/mapper/vg--a-root", found.root());
        assertEquals("ext4", found.rootType());
        assertEquals("5", found.kernel().version());
    }

    /** The image is on the EFI system partition. */
    @Test
    void extractsAUnifiedKernelImage() throws IOException {
        file("root/etc/os-release", "PRETTY_NAME=\"Arch Linux\"\n");
        Path image = dir.resolve("arch-linux.efi");
        Files.write(image, unified());
        Path esp = empty("esp", 48);
        run("mformat", "-i", esp.toString(), "-F", "::");
        run("mmd", "-i", esp.toString(), "::EFI", "::EFI/Linux");
        run("mcopy", "-i", esp.toString(), image.toString(), "::EFI/Linux/");
        FoundSystem found = find(disk(esp, ext4("ext", "root", 16)));
        assertEquals("PARTUUID=0000abcd-02", found.root());
        assertEquals("6.9-arch", found.kernel().version());
        assertEquals("the kernel", text(found.kernel().kernel()));
        assertEquals("the initrd", text(found.kernel().initrd()));
        assertEquals("a=1", found.args());
        Files.write(image, new byte[] {'M', 'Z', 0, 0});
        run("mcopy", "-o", "-i", esp.toString(), image.toString(), "::EFI/Linux/");
        assertNull(find(disk(esp, dir.resolve("ext"))).kernel(), "a program that is no kernel");
    }

    private static byte[] unified() {
        List<String> parts = List.of(
                ".linux", "the kernel", ".initrd", "the initrd", ".cmdline", "root=/dev/x a=1\n", ".uname", "6.9-arch");
        ByteBuffer file = ByteBuffer.allocate(4096).order(ByteOrder.LITTLE_ENDIAN);
        file.putShort(0, (short) 0x5a4d).putInt(0x3c, 0x80);
        file.putInt(0x80, 0x4550).putShort(0x86, (short) (parts.size() / 2)).putShort(0x94, (short) 0);
        for (int i = 0; i < parts.size(); i += 2) {
            int at = 0x98 + 20 * i;
            byte[] name = parts.get(i).getBytes(StandardCharsets.US_ASCII);
            byte[] content = parts.get(i + 1).getBytes(StandardCharsets.US_ASCII);
            file.put(at, name).putInt(at + 8, content.length);
            file.putInt(at + 16, 512).putInt(at + 20, 512 * (i / 2 + 1)).put(512 * (i / 2 + 1), content);
        }
        return file.array();
    }

    @Test
    void damagedFileSystemsDoNotHang() throws IOException {
        Path disk = disk(empty("nothing", 16));
        try (FileChannel file = FileChannel.open(disk, StandardOpenOption.WRITE)) {
            file.write(ByteBuffer.wrap("XFSB".getBytes(StandardCharsets.US_ASCII)), MIB);
        }
        FoundSystem found = find(disk);
        assertNull(found.root());
        assertTrue(found.notes().get(0).contains("partition 1 is xfs"), found.notes()::toString);
    }
}
