package dev.stardust.vm.storage.mirror.core;

import dev.stardust.vm.worker.mirror.MirrorMessage.Hello;
import java.util.Optional;

/**
 * What a host durably knows about its own copy. It fences former primaries, and decides between the copies after the
 * cluster state was rewound.
 *
 * @param mirror the name of the mirror
 * @param promised the highest generation seen. Primaries of lower generations are refused
 * @param inSyncAt the last generation in which the copy was in sync, while its content is consistent; else 0
 */
public record CopyRecord(String id, String mirror, long promised, long inSyncAt, Content content) {
    /** The condition of a copy's data. */
    public enum Content {
        /** It has never been equal to the primary copy. */
        BLANK,
        /** A stale copy is being repaired, so it mixes old and new regions. */
        MIXED,
        /** It is what a crash of the guest could have left. */
        CONSISTENT,
        /** A sync has failed. */
        FAILED
    }

    /** Returns the record of a standby copy that is about to be created. */
    public static CopyRecord blank(Hello hello) {
        return new CopyRecord(hello.copy(), hello.mirror(), hello.generation(), 0, Content.BLANK);
    }

    /** Returns the record of a disk's first copy. */
    public static CopyRecord first(String id, String mirror, long generation) {
        return new CopyRecord(id, mirror, generation, generation, Content.CONSISTENT);
    }

    /** Returns why a primary may not write to this copy. Otherwise, {@link #promising} must be stored first. */
    public Optional<String> refusal(Hello hello) {
        if (hello.generation() < promised) {
            return Optional.of("it follows a newer primary");
        }
        if (content == Content.FAILED) {
            return Optional.of("a sync of its copy has failed");
        }
        return hello.inSync() && content != Content.CONSISTENT
                ? Optional.of("its copy is incomplete")
                : Optional.empty();
    }

    public CopyRecord promising(long generation) {
        return new CopyRecord(id, mirror, Math.max(promised, generation), inSyncAt, content);
    }

    /** Returns the record of a consistent copy. {@code generation} is 0 if it is not in sync. */
    CopyRecord consistentAt(long generation) {
        return new CopyRecord(
                id, mirror, Math.max(promised, generation), Math.max(inSyncAt, generation), Content.CONSISTENT);
    }

    /** Returns the record of the primary copy in a generation. */
    public CopyRecord leading(long generation) {
        return content == Content.FAILED ? promising(generation) : consistentAt(generation);
    }

    CopyRecord mixed() {
        return content == Content.BLANK ? this : new CopyRecord(id, mirror, promised, 0, Content.MIXED);
    }

    public CopyRecord failed() {
        return new CopyRecord(id, mirror, promised, 0, Content.FAILED);
    }
}
