package dev.stardust.chunk.registry.published;

import dev.stardust.chunk.chunk.ChunkId;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.zip.Deflater;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import java.util.zip.ZipOutputStream;

/** The files of one image in a zip file, which a client uploads if the node cannot read the client's directory. */
public final class ZipSite implements Site {
    private final ZipFile zip;

    public ZipSite(Path file) throws IOException {
        zip = new ZipFile(file.toFile());
    }

    /** Copies an image from its directory into a zip file. The reader reports missing files. */
    public static void create(ImageAddress address, Path target) throws IOException {
        Path directory = Path.of(address.location());
        Repository repository = new Repository(new DirectorySite(directory));
        ChunkId hash = repository.resolve(address).manifest();
        ImageManifest manifest = repository.manifest(hash);
        Set<String> paths = new LinkedHashSet<>(List.of(
                Repository.namePath(address.name()),
                Repository.versionPath(address.name(), hash),
                Repository.manifestPath(hash),
                manifest.index().path()));
        manifest.packs().forEach(pack -> paths.add(pack.path()));
        try (ZipOutputStream out = new ZipOutputStream(new BufferedOutputStream(Files.newOutputStream(target)))) {
            out.setLevel(Deflater.NO_COMPRESSION);
            for (String path : paths) {
                if (Files.isRegularFile(directory.resolve(path))) {
                    out.putNextEntry(new ZipEntry(path));
                    Files.copy(directory.resolve(path), out);
                }
            }
        }
    }

    @Override
    public Optional<byte[]> read(String path, int maxBytes) throws IOException {
        ZipEntry entry = zip.getEntry(path);
        if (entry == null) {
            return Optional.empty();
        }
        try (InputStream in = zip.getInputStream(entry)) {
            return Optional.of(in.readNBytes(maxBytes));
        }
    }

    @Override
    public boolean has(String path, int sizeBytes) {
        ZipEntry entry = zip.getEntry(path);
        return entry != null && entry.getSize() == sizeBytes;
    }

    @Override
    public void write(String path, byte[] bytes) throws IOException {
        throw new DistributionException(this + " is read-only");
    }

    @Override
    public void close() throws IOException {
        zip.close();
    }

    @Override
    public String toString() {
        return zip.getName();
    }
}
