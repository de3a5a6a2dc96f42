package dev.stardust.chaos.bench;

import dev.stardust.chaos.report.GuestRunner;
import java.util.List;

/**
 * The machine options with which a standalone QEMU runs the test guest. It uses KVM if Stardust can on this host,
 * otherwise emulation.
 *
 * @param words QEMU's arguments
 * @param disk the device type of the disk
 * @param guestWords extra arguments for the guest's command line
 */
record PeerMachine(List<String> words, String disk, String guestWords) {
    static PeerMachine here() {
        return GuestRunner.kvm().usable()
                ? new PeerMachine(Microvm.MACHINE, "virtio-blk-device", " tsc_khz=" + Microvm.tscKhz())
                : new PeerMachine(List.of("-M", "q35", "-accel", "tcg", "-cpu", "Nehalem-v1"), "virtio-blk-pci", "");
    }
}
