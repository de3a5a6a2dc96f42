package dev.stardust.chaos.bench;

import dev.stardust.chaos.report.GuestRunner;
import java.util.List;

/**
 * The machine in which QEMU by itself runs the test guest: on what runs ours here.
 *
 * @param words of its command line
 * @param disk the device of its disk
 * @param guestWords what its guest must be told
 */
record PeerMachine(List<String> words, String disk, String guestWords) {
    static PeerMachine here() {
        return GuestRunner.kvm().usable()
                ? new PeerMachine(Microvm.MACHINE, "virtio-blk-device", " tsc_khz=" + Microvm.tscKhz())
                : new PeerMachine(List.of("-M", "q35", "-accel", "tcg", "-cpu", "Nehalem-v1"), "virtio-blk-pci", "");
    }
}
