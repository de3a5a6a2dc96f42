package dev.stardust.chaos.lab.cases;

import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import org.agrona.UnsafeApi;

/** Copies guest RAM to another VM, for tests of save and restore. */
final class GuestRam {
    private GuestRam() {}

    /** Copies every page that was ever touched. */
    static void copy(GuestMemory from, GuestMemory to) {
        DirtyBitmap held = DirtyBitmap.forBytes(from.sizeBytes());
        from.addTouched(held);
        copy(from, to, held);
    }

    static void copy(GuestMemory from, GuestMemory to, DirtyBitmap pages) {
        pages.forEachRun((first, count) -> UnsafeApi.copyMemory(
                from.address() + (first << DirtyBitmap.PAGE_SHIFT),
                to.address() + (first << DirtyBitmap.PAGE_SHIFT),
                count << DirtyBitmap.PAGE_SHIFT));
    }
}
