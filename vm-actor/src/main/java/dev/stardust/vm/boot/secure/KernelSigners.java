package dev.stardust.vm.boot.secure;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.chunk.store.file.TemporaryDirectory;
import dev.stardust.vm.boot.BadKernelException;
import dev.stardust.vm.boot.KernelImage;
import dev.stardust.vm.state.StoredFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;

/** Finds the signers of kernels in the chunk store. Content ids are immutable, so each kernel is read only once. */
final class KernelSigners {
    private static final int MAX_CACHED = 256;
    private static final String NOT_DERIVED = "the kernel does not match its signed original";

    private final ChunkSource chunks;
    private final Fetcher fetcher;
    private final Path temporaryDirectory;
    private final Map<StoredFile, List<Authenticode.Signer>> cache = new ConcurrentHashMap<>();

    /** Writes the content of a manifest to a file. */
    interface Fetcher {
        void copy(ChunkId manifest, Path target) throws IOException;
    }

    KernelSigners(ChunkSource chunks, Fetcher fetcher, Path temporaryDirectory) {
        this.chunks = chunks;
        this.fetcher = fetcher;
        this.temporaryDirectory = temporaryDirectory;
    }

    /** Returns at least one signer. The reference may come from a bundle, so its size and SHA-256 are not relied on. */
    List<Authenticode.Signer> of(StoredFile kernel) throws IOException, UntrustedException {
        List<Authenticode.Signer> known = cache.get(kernel);
        return known != null ? known : load(kernel);
    }

    /** Reads one kernel at a time, to bound the heap. */
    private synchronized List<Authenticode.Signer> load(StoredFile kernel) throws IOException, UntrustedException {
        if (!cache.containsKey(kernel)) {
            if (cache.size() >= MAX_CACHED) {
                cache.clear();
            }
            try (TemporaryDirectory work = TemporaryDirectory.in(temporaryDirectory, "secure-boot")) {
                cache.put(kernel, verify(kernel, work.path()));
            }
        }
        return cache.get(kernel);
    }

    private List<Authenticode.Signer> verify(StoredFile kernel, Path work) throws IOException, UntrustedException {
        String original = Objects.requireNonNullElse(kernel.signedOriginal(), kernel.manifest());
        Optional<SignedExecutable> parsed = size(original) > KernelImage.MAX_PACKED_BYTES
                ? Optional.empty()
                : SignedExecutable.of(Files.readAllBytes(fetch(original, work.resolve("signed"))));
        SignedExecutable signed = parsed.orElseThrow(() -> new UntrustedException(
                "the kernel is not signed, or an older Stardust imported it without its signature"));
        List<Authenticode.Signer> signers = Authenticode.signers(signed);
        KernelImage image = new KernelImage(signed.content());
        if (!image.isBzImage()) {
            throw new UntrustedException("the signed file is not a Linux kernel");
        }
        if (kernel.signedOriginal() != null) {
            requireUnpackedFrom(image, kernel.manifest(), work);
        }
        return signers;
    }

    private void requireUnpackedFrom(KernelImage image, String manifest, Path work)
            throws IOException, UntrustedException {
        Path expected = work.resolve("expected");
        try {
            image.unpack(expected);
        } catch (BadKernelException e) {
            throw new UntrustedException(NOT_DERIVED, e);
        }
        if (size(manifest) != Files.size(expected)
                || Files.mismatch(expected, fetch(manifest, work.resolve("actual"))) >= 0) {
            throw new UntrustedException(NOT_DERIVED);
        }
    }

    private long size(String manifest) throws IOException {
        return ManifestStore.read(ChunkId.ofHex(manifest), chunks).sizeBytes();
    }

    private Path fetch(String manifest, Path target) throws IOException {
        fetcher.copy(ChunkId.ofHex(manifest), target);
        return target;
    }
}
