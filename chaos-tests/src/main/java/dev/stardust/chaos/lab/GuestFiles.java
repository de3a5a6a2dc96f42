package dev.stardust.chaos.lab;

import java.nio.file.Path;

/**
 * The paths of the files that the guests of lab test cases boot from.
 *
 * @param bzImage Debian's unmodified kernel
 * @param vmlinux the ELF file extracted from that kernel
 * @param initramfs a cpio archive with busybox, kernel modules and the cases' commands
 * @param discs a directory with the CD images, the BIOS, the root disk and the guest agent's initramfs, as far as
 *     the cases need them
 * @param result a disk of the root disk's size, to which a case copies the root disk after its guest has stopped
 */
public record GuestFiles(Path bzImage, Path vmlinux, Path initramfs, Path discs, Path result) {
    static final String ROOT = "root.ext4";

    static final String AGENT = "agent.cpio";

    static final String BIOS = "bios.bin";

    static String cdName(String caseName) {
        return caseName + ".iso";
    }

    /** SeaBIOS. */
    public Path bios() {
        return discs.resolve(BIOS);
    }

    /** The initial root disk of a guest. */
    public Path root() {
        return discs.resolve(ROOT);
    }

    /** The initramfs whose init is the guest agent. */
    public Path agentInitramfs() {
        return discs.resolve(AGENT);
    }

    /** The CD of a case that has one. */
    public Path cd(String caseName) {
        return discs.resolve(cdName(caseName));
    }
}
