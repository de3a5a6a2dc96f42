package dev.stardust.chaos.store;

import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.chunk.offline.VolumeStreams;
import dev.stardust.chunk.volume.LayeredVolume;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Records the volume operations that a {@link VolumeWorkload} has acknowledged, and verifies after a crash that the volumes
 * reflect them.
 */
final class VolumeLedger {
    private static final Pattern LINE = Pattern.compile("store: (begin|done) (write|clone|drop) ([0-9]{1,18})");

    /** The version of each block of the disk. */
    private long[] disk = new long[TestDisk.BLOCKS];

    /** The write that has started but is not acknowledged, or 0. */
    private long begun;

    /** The blocks of each clone. */
    private final Map<Integer, long[]> clones = new TreeMap<>();

    /** Clones whose creation or removal was in progress. */
    private final Set<Integer> unknown = new HashSet<>();

    private int writes;

    /** Processes a line of the workload's output. Unrelated lines are ignored. */
    void read(String line) {
        Matcher m = LINE.matcher(line.strip());
        if (!m.matches()) {
            return;
        }
        boolean done = m.group(1).equals("done");
        long number = Long.parseLong(m.group(3));
        switch (m.group(2)) {
            case "write" -> {
                begun = done ? 0 : number;
                if (done) {
                    writes++;
                    TestDisk.blocks(number).forEach(b -> disk[b] = number);
                }
            }
            case "clone" -> {
                clones.put((int) number, disk.clone());
                note((int) number, done);
            }
            default -> {
                note((int) number, done);
                if (done) {
                    clones.remove((int) number);
                }
            }
        }
    }

    private void note(int clone, boolean done) {
        if (done) {
            unknown.remove(clone);
        } else {
            unknown.add(clone);
        }
    }

    /** Writes that were acknowledged. */
    int writes() {
        return writes;
    }

    /** Adds any problems to {@code wrong}, and adopts the state found as the expected one. */
    void verify(LocalStore store, List<String> wrong) throws IOException {
        Set<Integer> found = new HashSet<>();
        for (String name : store.volumes().names()) {
            int clone = VolumeWorkload.cloneNumber(name);
            if (name.equals(VolumeWorkload.DISK)) {
                verifyDisk(store, wrong);
            } else if (!clones.containsKey(clone)) {
                wrong.add("volume " + name + " still exists, although its removal was acknowledged");
            } else {
                found.add(clone);
                long[] versions = versions(store, name, wrong);
                if (!Arrays.equals(versions, clones.get(clone))) {
                    wrong.add("volume " + name + " has wrong content");
                }
            }
        }
        for (int clone : clones.keySet()) {
            if (!found.contains(clone) && !unknown.contains(clone)) {
                wrong.add("clone " + clone + " is missing, although its creation was acknowledged");
            }
        }
        clones.keySet().retainAll(found);
        unknown.clear();
        begun = 0;
    }

    private void verifyDisk(LocalStore store, List<String> wrong) throws IOException {
        long[] versions = versions(store, VolumeWorkload.DISK, wrong);
        Set<Integer> perhaps = begun > 0 ? TestDisk.blocks(begun) : Set.of();
        List<String> blocks = new ArrayList<>();
        for (int b = 0; b < versions.length; b++) {
            if (versions[b] != disk[b] && !(perhaps.contains(b) && versions[b] == begun)) {
                blocks.add(b + " has version " + versions[b] + ", but version " + disk[b] + " was acknowledged");
            }
        }
        if (!blocks.isEmpty()) {
            wrong.add("wrong disk blocks: " + blocks);
        }
        disk = versions;
    }

    private static long[] versions(LocalStore store, String name, List<String> wrong) throws IOException {
        long[] versions = new long[TestDisk.BLOCKS];
        try (LayeredVolume volume = store.volumes().open(name)) {
            for (int b = 0; b < versions.length; b++) {
                ByteArrayOutputStream block = new ByteArrayOutputStream();
                VolumeStreams.read(volume, (long) b * TestDisk.BLOCK_BYTES, TestDisk.BLOCK_BYTES, block);
                byte[] content = block.toByteArray();
                versions[b] = TestDisk.version(content);
                if (!Arrays.equals(content, TestDisk.content(b, versions[b]))) {
                    wrong.add("block " + b + " of volume " + name + " contains data that was never written");
                }
            }
        }
        return versions;
    }
}
