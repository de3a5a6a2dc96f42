package dev.stardust.vm.catalog;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.vm.spec.Rules;
import dev.stardust.vm.spec.SnapshotPolicy;
import dev.stardust.vm.spec.VmSpec;
import java.util.Map;
import java.util.Optional;

/**
 * The value of the registry key {@code vms/NAME}.
 *
 * @param spec what the VM is made of
 * @param deployment the deployment it belongs to, empty for a VM that was run alone
 * @param host name of the one host it may be started on, empty for any
 * @param asked digest of what its file said of it, before names were looked up; null of an older version. While that
 *     is the same the VM stays as it is, whatever an image's name has come to mean
 * @param command digest of what its file said of its command alone, likewise
 * @param labels what its owner notes of it, or null
 * @param passing true if it is removed once it has ended, or null
 * @param at the snapshot that it came from or that was made of it last, or null
 * @param first what it was made of before it went back to a snapshot, or null
 * @param snapshots those that are made of it unasked, or null
 * @param rules how the cluster looks after it, or null if it leaves it alone
 * @param revision the revision of its deployment that it runs; null if it has no deployment or an older version wrote the entry
 */
public record VmEntry(
        ResolvedSpec spec,
        String deployment,
        String host,
        String asked,
        String command,
        Map<String, String> labels,
        Boolean passing,
        String at,
        ResolvedSpec first,
        SnapshotPolicy snapshots,
        Rules rules,
        VmRevision revision) {
    /** An entry without a revision. */
    public VmEntry(
            ResolvedSpec spec,
            String deployment,
            String host,
            String asked,
            String command,
            Map<String, String> labels,
            Boolean passing,
            String at,
            ResolvedSpec first,
            SnapshotPolicy snapshots,
            Rules rules) {
        this(spec, deployment, host, asked, command, labels, passing, at, first, snapshots, rules, null);
    }

    /** One that the cluster leaves alone. */
    public VmEntry(
            ResolvedSpec spec,
            String deployment,
            String host,
            String asked,
            String command,
            Map<String, String> labels,
            Boolean passing,
            String at,
            ResolvedSpec first,
            SnapshotPolicy snapshots) {
        this(spec, deployment, host, asked, command, labels, passing, at, first, snapshots, null);
    }

    /** One of which nobody notes anything. */
    public VmEntry(ResolvedSpec spec, String deployment, String host, String asked, String command) {
        this(spec, deployment, host, asked, command, null, null, null, null, null);
    }

    /** What a file says of a VM. */
    public static VmEntry of(VmSpec said, ResolvedSpec spec, String deployment, String host) {
        Map<String, String> labels = said.labels().isEmpty() ? null : said.labels();
        return new VmEntry(
                spec,
                deployment,
                host,
                digest(said),
                digest(said.workload()),
                labels,
                null,
                said.base(),
                null,
                said.snapshots(),
                said.rules().equals(Rules.NONE) ? null : said.rules());
    }

    private static String digest(Object spec) {
        return Sha256.of(Json.write(spec));
    }

    public VmEntry with(ResolvedSpec other) {
        return new VmEntry(
                other, deployment, host, asked, command, labels, passing, at, first, snapshots, rules, revision);
    }

    /** The same with these labels. */
    public VmEntry labelled(Map<String, String> others) {
        return new VmEntry(
                spec, deployment, host, asked, command, others, passing, at, first, snapshots, rules, revision);
    }

    /** The same with that policy, or null for none. */
    public VmEntry scheduled(SnapshotPolicy other) {
        return new VmEntry(spec, deployment, host, asked, command, labels, passing, at, first, other, rules, revision);
    }

    /** The same, removed once it has ended. */
    public VmEntry thatPasses() {
        return new VmEntry(spec, deployment, host, asked, command, labels, true, at, first, snapshots, rules, revision);
    }

    /** The same at that snapshot. */
    public VmEntry at(String snapshot) {
        return new VmEntry(
                spec, deployment, host, asked, command, labels, passing, snapshot, first, snapshots, rules, revision);
    }

    /** The same back at a snapshot. */
    public VmEntry back(ResolvedSpec other, String snapshot) {
        ResolvedSpec made = first == null ? spec : first;
        ResolvedSpec own = other.restoredInto(spec);
        return new VmEntry(
                own, deployment, host, asked, command, labels, passing, snapshot, made, snapshots, rules, revision);
    }

    /** The same as it was made. */
    public VmEntry asMade() {
        return first == null
                ? this
                : new VmEntry(
                        first, deployment, host, asked, command, labels, passing, at, null, snapshots, rules, revision);
    }

    /** Returns this entry with another revision, or with none if {@code other} is null. */
    public VmEntry running(VmRevision other) {
        return new VmEntry(spec, deployment, host, asked, command, labels, passing, at, first, snapshots, rules, other);
    }

    public String group() {
        return spec.spread() == null ? "" : spec.spread();
    }

    /** The same under these rules, or none. */
    public VmEntry under(Rules others) {
        return new VmEntry(
                spec, deployment, host, asked, command, labels, passing, at, first, snapshots, others, revision);
    }

    /** Its rules, whether it has any or not. */
    public Rules ruled() {
        return rules == null ? Rules.NONE : rules;
    }

    /** Whether another host starts it when its own dies. */
    public boolean failsOver() {
        return boundBy().isEmpty();
    }

    /** Why none does. */
    public Optional<String> boundBy() {
        Rules asked = ruled();
        if (asked.restart() == Rules.Restart.NEVER) {
            return Optional.of("it has no restart policy");
        }
        if (asked.from() == Rules.Origin.HOST) {
            return Optional.of("it has 'restartFrom: host'");
        }
        if (!spec.extras().folders().isEmpty()) {
            return Optional.of("it has a folder of its host");
        }
        if (host != null && !host.isEmpty()) {
            return Optional.of("it was started with --host");
        }
        return spec.extras().volumes().stream()
                .filter(volume ->
                        volume.replicated() == null && (volume.readOnly() || asked.from() != Rules.Origin.SNAPSHOT))
                .findFirst()
                .map(volume -> "its volume " + volume.name() + " is on its host alone");
    }
}
