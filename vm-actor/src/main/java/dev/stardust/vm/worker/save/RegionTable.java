package dev.stardust.vm.worker.save;

import dev.stardust.hypervisor.memory.DirtyBitmap;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/**
 * The regions of one VM. Immutable. The guest supplies all arguments, so every method checks them, and throws {@link
 * IllegalArgumentException} for invalid ones.
 */
public record RegionTable(List<Region> files, List<Region> ranges) {

    /** The limit of the files, and of the ranges. */
    public static final int MAX_ENTRIES = 512;

    /** In a list of files, this address marks an entry that only has the time of last change of a program's ranges. */
    private static final long TIME_ONLY = 1;

    private static final Comparator<Region> ORDER =
            Comparator.comparing(Region::name).thenComparingLong(Region::uid).thenComparingLong(Region::address);

    public static final RegionTable EMPTY = new RegionTable(List.of(), List.of());

    /** The table cannot take more entries. */
    public static final class FullException extends IllegalArgumentException {
        FullException() {
            super("the region table is full");
        }
    }

    public RegionTable {
        if (files.size() > MAX_ENTRIES || ranges.size() > MAX_ENTRIES) {
            throw new FullException();
        }
        files = files.stream().sorted(ORDER).toList();
        ranges = ranges.stream().sorted(ORDER).toList();
    }

    /** Reverses {@link #list}. */
    public static RegionTable of(List<Region> all) {
        return new RegionTable(
                all.stream().filter(region -> region.address() == 0).toList(),
                all.stream().filter(region -> region.address() != 0).toList());
    }

    /** Returns all regions, ordered by name, owner and address. */
    public List<Region> list() {
        return Stream.concat(files.stream(), ranges.stream()).sorted(ORDER).toList();
    }

    /** Replaces the files. */
    public RegionTable withFiles(List<Region> reported) {
        RegionTable parts = of(reported);
        List<Region> updated = new ArrayList<>(ranges);
        for (Region time : parts.ranges) {
            if (time.address() != TIME_ONLY) {
                throw new IllegalArgumentException("a file has no address");
            }
            updated.replaceAll(range ->
                    range.sameProgram(time) ? range.spanning(range.address(), range.end(), time.modifiedMs()) : range);
        }
        return new RegionTable(parts.files, updated);
    }

    /** Adds a range, which replaces the overlapping parts of the program's other ranges. */
    public RegionTable mark(Region range) {
        List<Region> all = without(range);
        all.add(range);
        return fitting(all);
    }

    /** Removes addresses from the program's ranges. */
    public RegionTable unmark(Region range) {
        return fitting(without(range));
    }

    /** Merges adjacent ranges that have the same program, group and mode. */
    public RegionTable compact() {
        return new RegionTable(files, merged(ranges));
    }

    private RegionTable fitting(List<Region> all) {
        return new RegionTable(files, all.size() > MAX_ENTRIES ? merged(all) : all);
    }

    private List<Region> without(Region cut) {
        if (cut.address() <= 0
                || cut.end() <= cut.address()
                || (cut.address() | cut.sizeBytes()) % DirtyBitmap.PAGE_SIZE != 0) {
            throw new IllegalArgumentException("a range consists of whole pages");
        }
        List<Region> rest = new ArrayList<>();
        for (Region range : ranges) {
            if (!range.sameProgram(cut)) {
                rest.add(range);
                continue;
            }
            if (range.address() < cut.address()) {
                rest.add(range.spanning(range.address(), Math.min(range.end(), cut.address()), range.modifiedMs()));
            }
            if (range.end() > cut.end()) {
                rest.add(range.spanning(Math.max(range.address(), cut.end()), range.end(), range.modifiedMs()));
            }
        }
        return rest;
    }

    private static List<Region> merged(List<Region> all) {
        List<Region> merged = new ArrayList<>();
        for (Region range : all.stream().sorted(ORDER).toList()) {
            Region last = merged.isEmpty() ? null : merged.get(merged.size() - 1);
            if (last != null
                    && last.sameProgram(range)
                    && last.end() == range.address()
                    && last.mode() == range.mode()
                    && last.gid() == range.gid()) {
                merged.set(
                        merged.size() - 1,
                        last.spanning(last.address(), range.end(), Math.max(last.modifiedMs(), range.modifiedMs())));
            } else {
                merged.add(range);
            }
        }
        return merged;
    }
}
