package dev.stardust.scheduler.placement;

import dev.stardust.vm.catalog.ClusterSetting;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.MemoryUseEntry;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VmEntry;
import java.util.Optional;

/** Books memory by measured use, on the hosts where the cluster setting {@code overcommit} applies. */
public final class Overcommit {
    /** The share of a host's memory that placement leaves free for its VMs to grow. */
    private static final int RESERVE_PERCENT = 15;

    /** A new guest is expected to use one part in this many of its RAM. */
    private static final int LINUX_DIVISOR = 8;

    private static final int OTHER_DIVISOR = 16;

    private Overcommit() {}

    /** Returns whether the setting is on, and the host can measure its VMs. */
    public static boolean appliesTo(Picture picture, String host) {
        return ClusterSetting.OVERCOMMIT.isOn(picture)
                && picture.find(Kind.HOSTS, host)
                        .filter(entry -> entry.system() == null)
                        .isPresent();
    }

    /** Returns whether overcommit has given a host more VMs than fit at full size. They stay when it is turned off. */
    public static boolean isOverbooked(Picture picture, String host) {
        if (picture.find(Kind.SETTINGS, ClusterSetting.OVERCOMMIT.label()).isEmpty()
                || !picture.hosts().containsKey(host)) {
            return false;
        }
        return picture.index().reservedMib(host) > picture.hosts().get(host).memoryMib();
    }

    /** Returns the memory that a VM needs on a host that has not measured it. */
    public static int needMib(Picture picture, VmEntry vm, String host) {
        int fullMib = picture.costMib(vm, host);
        // A VM must fit at its full size when it has the host to itself.
        if (!appliesTo(picture, host) || fullMib > picture.hosts().get(host).memoryMib()) {
            return fullMib;
        }
        String name = vm.spec().name();
        int measuredMib = picture.find(Kind.PLACEMENTS, name)
                .filter(place -> !place.host().equals(host))
                .flatMap(place -> picture.find(Kind.MEMORY_USE, place.host()))
                .map(use -> use.largestMib().get(name))
                .orElse(0);
        int ramMib = vm.spec().memoryMib();
        return Math.max(
                measuredMib, fullMib - ramMib + ramMib / (vm.spec().linux() == null ? OTHER_DIVISOR : LINUX_DIVISOR));
    }

    /** Returns the memory that a VM needs in addition on its own host, if it changes to {@code wanted}. */
    public static int growthMib(Picture picture, VmEntry before, VmEntry wanted, String host) {
        int wantedMib = needMib(picture, wanted, host);
        boolean tooLarge = appliesTo(picture, host)
                && wantedMib > picture.hosts().get(host).memoryMib();
        return tooLarge ? wantedMib : wantedMib - needMib(picture, before, host);
    }

    /** Returns the memory that a VM books on its own host, apart from the host's measured use. */
    private static int placedMib(Picture picture, VmEntry vm, String host) {
        return use(picture, host)
                .map(use -> picture.revisionOf(Kind.PLACEMENTS, vm.spec().name()) > use.revision()
                        ? needMib(picture, vm, host)
                        : 0)
                .orElseGet(() -> picture.reservedMib(vm, host));
    }

    /** Returns the memory that a VM's own host gets back when the VM leaves. */
    static int freedMib(Picture picture, VmEntry vm, String host) {
        if (!appliesTo(picture, host)) {
            return picture.costMib(vm, host);
        }
        int placedMib = placedMib(picture, vm, host);
        return placedMib > 0
                ? placedMib
                : use(picture, host)
                        .map(use -> use.largestMib().get(vm.spec().name()))
                        .orElseGet(() -> needMib(picture, vm, host));
    }

    /** Returns the memory that is booked on a host, apart from VMs that are on their way to it. */
    public static int usedMib(Picture picture, String host) {
        int reserveMib = appliesTo(picture, host)
                ? (int) ((long) picture.hosts().get(host).memoryMib() * RESERVE_PERCENT / 100)
                : 0;
        return reserveMib
                + picture.find(Kind.MEMORY_USE, host)
                        .map(MemoryUseEntry::indexMib)
                        .orElse(0)
                + use(picture, host)
                        .map(use -> use.usedMib()
                                + picture.index().placedAfter(host, use.revision()).stream()
                                        .mapToInt(vm ->
                                                needMib(picture, picture.vms().get(vm), host))
                                        .sum())
                        .orElseGet(() -> picture.index().reservedMib(host));
    }

    private static Optional<MemoryUseEntry> use(Picture picture, String host) {
        return picture.find(Kind.MEMORY_USE, host).filter(use -> appliesTo(picture, host));
    }

    /** Returns why a host refuses VMs for lack of memory, as a phrase that follows its name. */
    public static Optional<String> shortage(Picture picture, String host) {
        return picture.find(Kind.MEMORY_USE, host)
                .map(MemoryUseEntry::shortage)
                .filter(why -> !why.isEmpty())
                .map(why -> "is short of memory (" + why + "; stop VMs there, or add a host)");
    }
}
