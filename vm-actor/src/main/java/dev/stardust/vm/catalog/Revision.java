package dev.stardust.vm.catalog;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.SpecException;
import dev.stardust.vm.spec.VmSpec;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Locale;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;

/**
 * A deployment file as it was deployed, the value of {@code revisions/DEPLOYMENT@NUMBER}; or is to be, of {@code plans/ID}.
 *
 * @param file its name, by which it is read as YAML or JSON
 * @param packed its text by gzip; null if that is too long to be kept
 * @param counts numbers of replicas that take the place of the file's, by the names of its entries
 * @param made when, as of ISO 8601
 * @param note how it came about, for the user
 * @param prune of a plan: whether it stops VMs that the file has no more
 * @param freshDisks of a plan: VMs that begin with their images again
 */
public record Revision(
        String file,
        byte[] packed,
        Map<String, Integer> counts,
        String made,
        String note,
        boolean prune,
        Set<String> freshDisks) {
    /** In base64 it fits a value of the registry. */
    private static final int MOST_PACKED_BYTES = 40 << 10;

    private static final int NUMBER_DIGITS = 6;

    public Revision {
        counts = new TreeMap<>(counts);
        freshDisks = new TreeSet<>(freshDisks);
    }

    /** One of this moment. */
    public static Revision of(
            String file, String text, Map<String, Integer> counts, String note, boolean prune, Set<String> freshDisks) {
        ByteArrayOutputStream packed = new ByteArrayOutputStream();
        try (OutputStream out = new GZIPOutputStream(packed)) {
            out.write(text.getBytes(StandardCharsets.UTF_8));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return new Revision(
                file,
                packed.size() > MOST_PACKED_BYTES ? null : packed.toByteArray(),
                counts,
                Instant.now().truncatedTo(ChronoUnit.SECONDS).toString(),
                note,
                prune,
                freshDisks);
    }

    /** The file; REFUSED if it was not kept. */
    public String text() {
        if (packed == null) {
            throw new ClusterException(
                    ErrorCode.REFUSED, file + " is too long for the cluster to keep: deploy the file itself");
        }
        try (InputStream in = new GZIPInputStream(new ByteArrayInputStream(packed))) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns a test for the names of this revision's VMs. It accepts every name if the text is not kept or no longer valid. */
    public Predicate<String> vmNames() {
        try {
            return DeploymentSpec.parse(file, text(), counts).vms().stream()
                    .map(VmSpec::name)
                    .collect(Collectors.toSet())::contains;
        } catch (ClusterException | SpecException e) {
            return vm -> true;
        }
    }

    /** The same with another note. */
    public Revision noted(String other) {
        return new Revision(file, packed, counts, made, other, prune, freshDisks);
    }

    /** What one is called in the registry. */
    public static String name(String deployment, int number) {
        return deployment + "@" + String.format(Locale.ROOT, "%0" + NUMBER_DIGITS + "d", number);
    }

    /** Those of a deployment by their numbers. */
    public static NavigableMap<Integer, Revision> all(Picture picture, String deployment) {
        NavigableMap<Integer, Revision> all = new TreeMap<>();
        picture.all(Kind.REVISIONS).forEach((name, revision) -> {
            if (name.startsWith(deployment + "@")) {
                all.put(Integer.parseInt(name.substring(deployment.length() + 1)), revision);
            }
        });
        return all;
    }
}
