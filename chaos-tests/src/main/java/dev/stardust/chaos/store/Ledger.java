package dev.stardust.chaos.store;

import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.offline.ImageRecord;
import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.chunk.offline.ScrubResult;
import dev.stardust.chunk.store.FileOpener;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Records the operations that a {@link StoreLoad} process has acknowledged, and verifies after a crash that the store
 * reflects them.
 */
final class Ledger {
    private static final Pattern LINE = Pattern.compile("store: (begin|done) (import|remove) ([0-9]{1,9})");
    private static final String COLLECTED = "store: collected";
    private static final String FAILED = "store: failed";

    /** Images that must exist, and images whose import or removal was in progress. */
    private final Set<Integer> there = new TreeSet<>();

    private final Set<Integer> unknown = new TreeSet<>();
    private final List<String> failures = new ArrayList<>();
    private final VolumeLedger volumes = new VolumeLedger();
    private int acknowledged;
    private int collections;

    /** Processes a line of the workload's output. Unrelated lines are ignored. */
    void read(String line) {
        volumes.read(line);
        Matcher m = LINE.matcher(line.strip());
        if (line.startsWith(FAILED)) {
            failures.add(line);
        } else if (line.strip().equals(COLLECTED)) {
            collections++;
        } else if (m.matches()) {
            int number = Integer.parseInt(m.group(3));
            boolean done = m.group(1).equals("done");
            there.remove(number);
            if (!done) {
                unknown.add(number);
            } else {
                unknown.remove(number);
                acknowledged++;
                if (m.group(2).equals("import")) {
                    there.add(number);
                }
            }
        }
    }

    /** Imports and removals that were acknowledged. */
    int acknowledged() {
        return acknowledged;
    }

    int collections() {
        return collections;
    }

    /** Writes to the volume that were acknowledged. */
    int writes() {
        return volumes.writes();
    }

    /**
     * Opens the store that the workload left and verifies all of it. For operations that were in progress, the state
     * found becomes the expected one.
     *
     * @param work an empty directory
     * @return the problems found
     */
    List<String> verify(Path directory, Path work) throws IOException {
        List<String> wrong = new ArrayList<>(failures);
        failures.clear();
        try (LocalStore store = StoreLoad.open(directory, FileOpener.REAL)) {
            settle(store, wrong);
            verifyContent(store, work, wrong);
            volumes.verify(store, wrong);
            store.collect(false);
            // Segments with little garbage are not compacted.
            long left = store.collect(true).freedBytes();
            if (left > 0) {
                wrong.add(left + " bytes of garbage remained after a garbage collection");
            }
            ScrubResult scrub = store.scrub(0, null);
            if (!scrub.report().damages().isEmpty() || scrub.lost()) {
                wrong.add("a scrub found " + scrub);
            }
            verifyContent(store, work, wrong);
            volumes.verify(store, wrong);
        } catch (IOException e) {
            wrong.add("cannot verify the store: " + e);
        }
        return wrong;
    }

    private void settle(LocalStore store, List<String> wrong) throws IOException {
        Set<Integer> found = new TreeSet<>();
        for (ImageRecord image : store.images()) {
            if (TestImage.isOne(image.name())) {
                found.add(TestImage.number(image.name()));
            }
        }
        for (int number : there) {
            if (!found.contains(number)) {
                wrong.add("image " + number + " is missing, although its import was acknowledged");
            }
        }
        for (int number : found) {
            if (!there.contains(number) && !unknown.contains(number)) {
                wrong.add("image " + number + " still exists, although its removal was acknowledged");
            }
        }
        there.clear();
        there.addAll(found);
        unknown.clear();
    }

    private void verifyContent(LocalStore store, Path work, List<String> wrong) throws IOException {
        for (int number : there) {
            Path file = work.resolve("image");
            try {
                store.export(TestImage.name(number), file, Progress.NONE);
                if (!java.util.Arrays.equals(TestImage.content(number), Files.readAllBytes(file))) {
                    wrong.add("image " + number + " has wrong content");
                }
            } catch (IOException e) {
                wrong.add("image " + number + ": " + e.getMessage());
            } finally {
                Files.deleteIfExists(file);
            }
        }
    }
}
