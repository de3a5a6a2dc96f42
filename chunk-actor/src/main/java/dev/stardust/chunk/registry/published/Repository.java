package dev.stardust.chunk.registry.published;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.manifest.Tally;
import dev.stardust.chunk.s3.Transfers;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.RetryPolicy;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicLong;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** The published images on a {@link Site}. Verifies what it reads, and retries failed requests. Thread safe. */
public final class Repository {
    /** The default limit of nginx for a request body. */
    static final int MAX_PACK_BYTES = 1 << 20;

    private static final String RECENT = "recent.json";
    private static final String RECENT_FORMAT = "stardust-recent-images";
    private static final int MAX_RECENT = 8;
    private static final int MAX_SMALL_FILE_BYTES = 4096;
    private static final Pattern IMMUTABLE = Pattern.compile("blobs/[0-9a-f]{64}|manifests/[0-9a-f]{64}\\.json");
    private static final Pattern NAME_FILE =
            Pattern.compile("names/" + ImageAddress.NAME + "(\\.[0-9a-f]{64})?\\.json");

    private final Site site;
    private final RetryPolicy transfers;
    private final AtomicLong receivedBytes = new AtomicLong();
    private final AtomicLong sentBytes = new AtomicLong();

    public Repository(Site site) {
        this(site, 100);
    }

    Repository(Site site, long firstPauseMs) {
        this.site = site;
        transfers = RetryPolicy.everyMs(firstPauseMs)
                .doublingTo(Duration.ofMinutes(1))
                .attempts(6);
    }

    /** Returns whether a file is named by its hash, so that it may be cached forever. */
    public static boolean isImmutable(String path) {
        return IMMUTABLE.matcher(path).matches();
    }

    /** Returns whether a pull may request this path. */
    public static boolean isImageFile(String path) {
        return isImmutable(path) || NAME_FILE.matcher(path).matches();
    }

    public static String contentType(String path) {
        return path.endsWith(".json") ? "application/json" : "application/octet-stream";
    }

    /** Returns the {@code Cache-Control} header with which a file must be served. */
    public static String cacheControl(String path) {
        return isImmutable(path) ? "public, max-age=31536000, immutable" : "no-cache";
    }

    public static String namePath(String name) {
        return "names/" + name + ".json";
    }

    /** Returns the path of the copy of a signed name file that later pushes leave in place. */
    static String versionPath(String name, ChunkId manifest) {
        return namePath(name + "." + manifest);
    }

    public static String manifestPath(ChunkId hash) {
        return "manifests/" + hash + ".json";
    }

    /** Returns an image's name file. A pinned version that has none counts as unsigned. */
    public NameFile resolve(ImageAddress address) throws IOException {
        if (address.pinned() != null) {
            return unlessForbidden(
                            () -> nameFile(versionPath(address.name(), address.pinned()), address.name()),
                            Optional.<NameFile>empty())
                    .filter(file -> file.manifest().equals(address.pinned()))
                    .orElse(new NameFile(address.name(), address.pinned()));
        }
        return nameFile(namePath(address.name()), address.name())
                .orElseThrow(
                        () -> new ClusterException(
                                ErrorCode.NOT_FOUND,
                                "there is no published image " + address.name() + ": "
                                        + describe(namePath(address.name()))
                                        + " is missing. Use the address that 'stardust image push' printed."
                                        + " For a disk file, use 'stardust image import'; for an OCI registry, omit the scheme"));
    }

    /** Returns the version that a push replaces. */
    Optional<NameFile> name(String name) throws IOException {
        return unlessForbidden(() -> nameFile(namePath(name), name), Optional.empty());
    }

    /** Looks for an optional file. A public bucket that may not be listed responds to a missing file with 403. */
    private static <T> T unlessForbidden(RetryPolicy.Work<T, IOException> lookup, T missing) throws IOException {
        try {
            return lookup.run();
        } catch (ForbiddenException e) {
            return missing;
        }
    }

    private Optional<NameFile> nameFile(String path, String name) throws IOException {
        Optional<byte[]> bytes = retrying(path, () -> read(path, MAX_SMALL_FILE_BYTES));
        return bytes.isEmpty() ? Optional.empty() : Optional.of(NameFile.parse(bytes.get(), name, describe(path)));
    }

    public ImageManifest manifest(ChunkId hash) throws IOException {
        String path = manifestPath(hash);
        return ImageManifest.parse(verified(path, hash, ImageManifest.MAX_BYTES), describe(path));
    }

    PackIndex index(ImageManifest manifest) throws IOException {
        return new PackIndex(
                blob(manifest.index()),
                manifest.packs(),
                describe(manifest.index().path()));
    }

    private byte[] blob(BlobRef blob) throws IOException {
        return verified(blob.path(), blob.hash(), blob.sizeBytes());
    }

    private byte[] verified(String path, ChunkId hash, int maxBytes) throws IOException {
        return retrying(path, () -> {
            byte[] bytes = read(path, maxBytes).orElseThrow(() -> missing(path));
            if (!Blake3.hash(bytes).equals(hash)) {
                throw new CorruptChunkException("its content does not match its hash");
            }
            return bytes;
        });
    }

    private Optional<byte[]> read(String path, int maxBytes) throws IOException {
        Optional<byte[]> bytes = site.read(path, maxBytes);
        bytes.ifPresent(content -> receivedBytes.addAndGet(content.length));
        return bytes;
    }

    /** Reads at least a range of a pack, in one attempt. The caller verifies the chunks. */
    Site.Part range(BlobRef pack, int offset, int length) throws IOException {
        // A plain GET suits every cache, but a range request does not.
        Optional<Site.Part> found = length == pack.sizeBytes()
                ? site.read(pack.path(), length).map(bytes -> new Site.Part(0, ByteBuffer.wrap(bytes)))
                : site.read(pack.path(), offset, length);
        Site.Part part = found.orElseThrow(() -> missing(pack.path()));
        receivedBytes.addAndGet(part.bytes().limit());
        if (part.offset() + part.bytes().limit() < offset + length) {
            throw new CorruptChunkException("it is too short");
        }
        return part;
    }

    /** Downloads and verifies an image's blobs without storing them, the boot set first. Returns their number. */
    public int warm(ImageManifest manifest, boolean bootOnly, Progress progress) throws IOException {
        List<BlobRef> blobs = new ArrayList<>(List.of(manifest.index()));
        blobs.addAll(bootOnly ? manifest.packs().subList(0, manifest.bootPacks()) : manifest.packs());
        Tally tally =
                new Tally(progress, blobs.stream().mapToLong(BlobRef::sizeBytes).sum());
        int boot = 1 + manifest.bootPacks();
        for (List<BlobRef> stage : List.of(blobs.subList(0, boot), blobs.subList(boot, blobs.size()))) {
            Transfers.forEach(stage, blob -> tally.add(blob(blob).length));
        }
        return blobs.size();
    }

    /** Returns the manifests that were pushed last, newest first. A web server cannot list them. */
    List<ChunkId> recent() throws IOException {
        byte[] bytes = unlessForbidden(
                        () -> retrying(RECENT, () -> read(RECENT, MAX_SMALL_FILE_BYTES)), Optional.<byte[]>empty())
                .orElse(new byte[0]);
        try {
            return Documents.parse(bytes, RECENT_FORMAT, RECENT, json -> json.path("manifests")
                    .valueStream()
                    .limit(MAX_RECENT)
                    .map(Documents::id)
                    .toList());
        } catch (DistributionException e) {
            return List.of(); // The file only saves uploads, and this push replaces it.
        }
    }

    /** Makes an image visible under its name. All its other files must have been written. */
    public void publish(NameFile name) throws IOException {
        ObjectNode json = Documents.create(RECENT_FORMAT);
        Stream.concat(Stream.of(name.manifest()), recent().stream())
                .distinct()
                .limit(MAX_RECENT)
                .map(ChunkId::hex)
                .forEachOrdered(json.putArray("manifests")::add);
        write(RECENT, Documents.bytes(json));
        if (name.signer() != null) {
            write(versionPath(name.name(), name.manifest()), name.encode());
        }
        write(namePath(name.name()), name.encode());
    }

    boolean has(BlobRef blob) throws IOException {
        return unlessForbidden(() -> retrying(blob.path(), () -> site.has(blob.path(), blob.sizeBytes())), false);
    }

    BlobRef putBlob(byte[] content) throws IOException {
        BlobRef blob = BlobRef.of(content);
        if (!has(blob)) {
            write(blob.path(), content);
        }
        return blob;
    }

    ChunkId putManifest(ImageManifest manifest) throws IOException {
        byte[] content = manifest.encode();
        ChunkId hash = Blake3.hash(content);
        write(manifestPath(hash), content);
        return hash;
    }

    private void write(String path, byte[] bytes) throws IOException {
        sentBytes.addAndGet(retrying(path, () -> {
            site.write(path, bytes);
            return bytes.length;
        }));
    }

    <T> T retrying(String path, RetryPolicy.Work<T, IOException> attempt) throws IOException {
        try {
            return transfers.call(e -> e instanceof IOException && !(e instanceof DistributionException), attempt);
        } catch (DistributionException e) {
            throw e;
        } catch (IOException e) {
            throw exhausted(path, e);
        }
    }

    private DistributionException exhausted(String path, IOException last) {
        String why = Causes.text(last).replaceAll("\\p{Cntrl}", "?");
        return new DistributionException(
                last instanceof CorruptChunkException
                        ? describe(path) + " is damaged (" + why
                                + "): delete the file, also from caches, and push the image again"
                        : "cannot transfer " + describe(path) + " (" + why
                                + "): check the server, then run the command again to resume",
                last);
    }

    private DistributionException missing(String path) {
        return new DistributionException(describe(path) + " is missing: push the image again");
    }

    private String describe(String path) {
        return site + "/" + path;
    }

    public long receivedBytes() {
        return receivedBytes.get();
    }

    public long sentBytes() {
        return sentBytes.get();
    }

    @Override
    public String toString() {
        return site.toString();
    }
}
