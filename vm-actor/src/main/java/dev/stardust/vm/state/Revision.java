package dev.stardust.vm.state;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.DeployOverrides;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.SpecException;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.upgrade.OldValues;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Arrays;
import java.util.Locale;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;

/**
 * A stored deployment file: either a deployed revision ({@code revisions/DEPLOYMENT@NUMBER} in the cluster state) or a
 * saved plan ({@code plans/ID}).
 *
 * @param file the file name, which selects YAML or JSON
 * @param packed the gzipped text; null if it is too large to store
 * @param counts overrides of the replica counts, by entry name
 * @param made the creation time, ISO 8601
 * @param note the cause of the revision, as shown to the user
 * @param prune for a plan, whether it stops VMs that are no longer in the file
 * @param freshDisks for a plan, the VMs whose disks are reset to their images
 * @param overrides the deploy's options that replace values of the file; null if it had none
 * @param images its {@link RevisionImages}; null if it keeps none
 * @param log null if a node of 0.4 has written the revision
 */
public record Revision(
        String file,
        byte[] packed,
        Map<String, Integer> counts,
        String made,
        String note,
        boolean prune,
        Set<String> freshDisks,
        @JsonInclude(JsonInclude.Include.NON_NULL) DeployOverrides overrides,
        @JsonInclude(JsonInclude.Include.NON_NULL) byte[] images,
        @JsonInclude(JsonInclude.Include.NON_NULL) RevisionLog log) {
    /** Keeps the base64 form below the size limit of a value in the cluster state. */
    private static final int MOST_PACKED_BYTES = 40 << 10;

    private static final int NUMBER_DIGITS = 6;

    public Revision {
        counts = new TreeMap<>(counts);
        freshDisks = new TreeSet<>(freshDisks);
        overrides = DeployOverrides.NONE.equals(overrides) ? null : overrides;
    }

    /** A revision without overrides. */
    public Revision(
            String file,
            byte[] packed,
            Map<String, Integer> counts,
            String made,
            String note,
            boolean prune,
            Set<String> freshDisks) {
        this(file, packed, counts, made, note, prune, freshDisks, null, null, null);
    }

    /** Creates a revision with the current time. */
    public static Revision of(
            String file, String text, Map<String, Integer> counts, String note, boolean prune, Set<String> freshDisks) {
        byte[] packed = pack(text);
        return new Revision(
                file,
                packed.length > MOST_PACKED_BYTES ? null : packed,
                counts,
                Instant.now().truncatedTo(ChronoUnit.SECONDS).toString(),
                note,
                prune,
                freshDisks);
    }

    /** Returns the file's text. Fails with REFUSED if it was too large to store. */
    public String text() {
        if (packed == null) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    file + " was too large to store in the cluster state: deploy your own copy of the file with"
                            + " 'stardust deploy'");
        }
        return unpack(packed);
    }

    static byte[] pack(String text) {
        ByteArrayOutputStream packed = new ByteArrayOutputStream();
        try (OutputStream out = new GZIPOutputStream(packed)) {
            out.write(text.getBytes(StandardCharsets.UTF_8));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return packed.toByteArray();
    }

    static String unpack(byte[] packed) {
        try (InputStream in = new GZIPInputStream(new ByteArrayInputStream(packed))) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns a test for the names of this revision's VMs. It accepts every name if the text is not kept or no longer valid. */
    public Predicate<String> vmNames() {
        return parsed().<Predicate<String>>map(
                        spec -> spec.vms().stream().map(VmSpec::name).collect(Collectors.toSet())::contains)
                .orElse(vm -> true);
    }

    /**
     * Returns a test for the volumes that the deployment only uses, and so must never delete.
     *
     * @param unknown the test for a revision whose text is not kept or no longer valid
     */
    public Predicate<String> borrowedVolumes(Predicate<String> unknown) {
        return parsed().<Predicate<String>>map(spec -> spec.scopes()::isBorrowed)
                .orElse(unknown);
    }

    /** Returns the parsed file; empty if the text is not kept or no longer valid. */
    public Optional<DeploymentSpec> parsed() {
        try {
            return Optional.of(DeploymentSpec.parse(file, text(), counts, overridesOrNone()));
        } catch (ClusterException | SpecException e) {
            return Optional.empty();
        }
    }

    /** Returns a copy with the replica counts of its file. */
    public Revision unscaled() {
        return new Revision(file, packed, Map.of(), made, note, prune, freshDisks, overrides, images, log);
    }

    /** Returns a copy with another note. */
    public Revision noted(String other) {
        return new Revision(file, packed, counts, made, other, prune, freshDisks, overrides, images, log);
    }

    /** Returns a copy with other overrides, which may be null. */
    public Revision overriding(DeployOverrides other) {
        return new Revision(file, packed, counts, made, note, prune, freshDisks, other, images, log);
    }

    /** Returns a copy with other {@link RevisionImages}, which may be null. */
    public Revision withImages(byte[] other) {
        return new Revision(file, packed, counts, made, note, prune, freshDisks, overrides, other, log);
    }

    public Revision withLog(RevisionLog other) {
        return new Revision(file, packed, counts, made, note, prune, freshDisks, overrides, images, other);
    }

    /** Returns a copy with a new log. {@code by} is empty if the author is unknown. */
    public Revision madeBy(String by) {
        return withLog(new RevisionLog(by.isEmpty() ? null : by, null, null, null));
    }

    /** Returns the log. A revision of 0.4 has its outcome in its note. */
    public RevisionLog history() {
        return log != null
                ? log
                : OldValues.revisionOutcome(note)
                        .map(old -> RevisionLog.NONE.ended(RevisionLog.Outcome.valueOf(old.getKey()), old.getValue()))
                        .orElse(RevisionLog.NONE);
    }

    /** Returns this revision after its deploy has halted. */
    public Revision halted(RevisionLog.Outcome outcome, String why) {
        return noted(note + ", halted: " + why).withLog(history().ended(outcome, why));
    }

    /** Returns the overrides for parsing the file. */
    public DeployOverrides overridesOrNone() {
        return overrides == null ? DeployOverrides.NONE : overrides;
    }

    /** Whether both revisions have the same text, replica counts, overrides and known images. */
    public boolean describesSameVms(Revision other) {
        return Arrays.equals(packed, other.packed)
                && counts.equals(other.counts)
                && Objects.equals(overrides, other.overrides)
                && (images == null
                        || other.images == null
                        || RevisionImages.of(this).isSameAs(RevisionImages.of(other)));
    }

    /** Returns the name of a revision's entry in the cluster state. */
    public static String name(String deployment, int number) {
        return deployment + "@" + String.format(Locale.ROOT, "%0" + NUMBER_DIGITS + "d", number);
    }

    /** Returns the revisions of a deployment, by number. */
    public static NavigableMap<Integer, Revision> all(ClusterState state, String deployment) {
        NavigableMap<Integer, Revision> all = new TreeMap<>();
        for (String name : state.namesUnder(Kind.REVISIONS, deployment + "@")) {
            all.put(
                    Integer.parseInt(name.substring(deployment.length() + 1)),
                    state.all(Kind.REVISIONS).get(name));
        }
        return all;
    }
}
