package dev.stardust.vm.storage.mirror.core;

import dev.stardust.vm.state.MirrorEntry;
import dev.stardust.vm.state.MirrorEntry.Copy;
import dev.stardust.vm.storage.mirror.core.CopyRecord.Content;
import dev.stardust.vm.worker.mirror.MirrorMessage.Hello;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/** Compares a host's own copies with a mirror's entry. Has no side effects. */
public final class CopyDuty {
    /** Whether a copy is kept, saved as a snapshot, or deleted. */
    public enum Outcome {
        KEEP,
        DELETE,
        /** It may have acknowledged writes that no other copy has, so it is saved as a snapshot first. */
        SAVE
    }

    private CopyDuty() {}

    /**
     * Returns the change that a host owes to an entry: its report to a recovery, the end of that recovery, or the
     * removal of its lost copy. Before a report, the host must close its connections and promise the new era.
     *
     * @param records the host's copies of this mirror that have files
     * @param awaited the hosts whose reports a recovery waits for
     */
    public static Optional<MirrorEntry> correction(
            MirrorEntry entry, long era, String host, List<CopyRecord> records, Collection<String> awaited) {
        if (entry.awaitsReport(era, host)) {
            Optional<CopyRecord> best = records.stream()
                    .filter(record -> record.content() == Content.CONSISTENT)
                    .max(Comparator.comparingLong(CopyRecord::inSyncAt));
            return Optional.of(entry.withReport(
                    era,
                    host,
                    best.map(CopyRecord::id).orElse(null),
                    best.map(CopyRecord::inSyncAt).orElse(0L)));
        }
        if (!entry.isCurrent(era)) {
            return entry.recovered(era, awaited);
        }
        return entry.copyOn(host).filter(copy -> isLost(entry, copy, records)).map(lost -> entry.without(lost::equals));
    }

    /** The last in-sync copy stays after a failed sync, because it is still better than none. */
    private static boolean isLost(MirrorEntry entry, Copy copy, List<CopyRecord> records) {
        Content content = records.stream()
                .filter(record -> record.id().equals(copy.id()))
                .map(CopyRecord::content)
                .findFirst()
                .orElse(null);
        if (content == Content.FAILED) {
            return !copy.inSync() || entry.inSyncHosts().size() > 1;
        }
        return copy.inSync() ? content != Content.CONSISTENT : content == null && copy.state() != MirrorEntry.State.NEW;
    }

    /** Whether a host may create the copy of a greeting. A former primary could otherwise refill a wiped copy that is in sync. */
    public static boolean mayCreate(MirrorEntry entry, Hello hello) {
        return hello.creates()
                && hello.generation() >= entry.generation()
                && entry.copy(hello.copy())
                        .filter(copy -> copy.state() == MirrorEntry.State.NEW)
                        .isPresent();
    }

    /** Decides on a copy. The entry must include every change that was committed before the record was read. */
    public static Outcome status(Optional<MirrorEntry> entry, long era, CopyRecord record) {
        if (entry.isEmpty()) {
            return record.inSyncAt() == 0 || MirrorEntry.eraOf(record.inSyncAt()) == era
                    ? Outcome.DELETE
                    : Outcome.SAVE;
        }
        MirrorEntry known = entry.get();
        if (!known.isCurrent(era)
                || known.copy(record.id()).isPresent()
                || known.inSyncHosts().isEmpty()) {
            return Outcome.KEEP;
        }
        return known.supersedes(record.inSyncAt()) ? Outcome.DELETE : Outcome.SAVE;
    }
}
