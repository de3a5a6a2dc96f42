package dev.stardust.chaos.lab;

/** The boot loader on the CD image of a lab test case. */
public enum CdLoader {
    ISOLINUX,
    GRUB
}
