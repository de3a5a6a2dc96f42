package dev.stardust.chunk.s3;

import java.io.IOException;
import java.util.Set;

/**
 * The linearizable state through which garbage collection of a bucket excludes evictions and backups. Both rely on
 * chunks that the bucket already has, which the collection may have found unreferenced.
 *
 * <p>A collection deletes only packs that it has condemned, and can condemn packs only while it holds the fence. Nobody
 * relies on a condemned pack, so a deletion is safe however late it reaches the server.
 */
public interface CollectionFence {
    /** The fence at one point in time. {@code condemned} covers all buckets, because two URLs may name the same one. */
    record State(boolean held, Set<String> condemned) {}

    State read() throws IOException;

    /** Takes the fence for a collection, from any other collection. */
    void acquire(String collection) throws IOException;

    /** Takes the fence from the collection that holds it, if any. */
    void revoke() throws IOException;

    /**
     * Replaces the condemned packs of a bucket, all of which must have been deleted. Returns false, and does nothing, if
     * the collection has lost the fence.
     */
    boolean condemn(String collection, BucketUrl bucket, Set<String> packs) throws IOException;
}
