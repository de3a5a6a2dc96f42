package dev.stardust.vm.snapshot.bundle;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.vm.snapshot.bundle.BundleFormat.Footer;
import dev.stardust.vm.snapshot.bundle.BundleFormat.Header;
import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Base64;
import java.util.Collection;
import java.util.Optional;

/**
 * A bundle (.smolmachine file) opened for reading. Opening verifies the index and the signature, if any; {@link
 * #contents} then gives access to the VM. The file is untrusted, so every length is checked before memory is allocated.
 */
public final class BundleFile implements AutoCloseable {

    /** The index may use at most this fraction of the heap, because its parsed form is several times larger. */
    private static final int MEMORY_PART = 32;

    private static final long LEAST_MEMORY = 16 << 20;

    private final BundleBytes in;
    private final Header header;
    private final Footer footer;
    private final byte[] contents;
    private final long contentsAt;

    private BundleFile(BundleBytes in) throws IOException {
        this.in = in;
        long size = in.size();
        if (size < BundleFormat.HEADER_BYTES + BundleFormat.FOOTER_BYTES) {
            throw new BundleException(
                    in + " is not a bundle created by 'stardust pack': it has only " + size + " bytes");
        }
        byte[] begin = read(0, BundleFormat.HEADER_BYTES);
        header = Header.read(begin, in);
        footer = Footer.read(read(size - BundleFormat.FOOTER_BYTES, BundleFormat.FOOTER_BYTES), in);
        long room = size - BundleFormat.HEADER_BYTES - BundleFormat.FOOTER_BYTES;
        if (footer.contentsBytes() < 0 || footer.contentsBytes() > room) {
            throw BundleFormat.damaged(in, "the length of the index");
        }
        long most = Math.max(LEAST_MEMORY, Runtime.getRuntime().maxMemory() / MEMORY_PART);
        if (footer.contentsBytes() > most) {
            throw new BundleException(
                    in + " has an index of " + footer.contentsBytes() + " bytes, but this process can load at most "
                            + most + ": pack the VM without its memory, or remove unneeded data from its disks");
        }
        contentsAt = size - BundleFormat.FOOTER_BYTES - footer.contentsBytes();
        contents = read(contentsAt, (int) footer.contentsBytes());
        if (!BundleFormat.root(begin, contents).equals(footer.root())) {
            throw BundleFormat.damaged(in, "the index");
        }
        if (isSigned() && !Signer.signed(footer.signer(), footer.root(), footer.signature())) {
            throw new BundleException("the signature of " + in + " is invalid: it was not made by the key " + signer()
                    + " that the bundle names. The file may be forged; get a new copy from its author");
        }
    }

    /** Whether the location is an HTTP or HTTPS URL. */
    public static boolean isOnWeb(String where) {
        return where.matches("(?is)https?://.*");
    }

    /** Whether the file starts with a bundle header. Reads nothing else and loads no native code. */
    public static boolean seemsOne(Path path) {
        return header(path).isPresent();
    }

    /** Whether the file starts with the header of an unencrypted bundle. */
    public static boolean seemsPlain(Path path) {
        return header(path).filter(header -> header.rounds() == 0).isPresent();
    }

    private static Optional<Header> header(Path path) {
        if (!Files.isRegularFile(path)) {
            return Optional.empty();
        }
        try (InputStream in = Files.newInputStream(path)) {
            byte[] begin = in.readNBytes(BundleFormat.HEADER_BYTES);
            return begin.length == BundleFormat.HEADER_BYTES ? Optional.of(Header.read(begin, path)) : Optional.empty();
        } catch (IOException e) {
            return Optional.empty(); // Opening the file reports the reason.
        }
    }

    /** Opens a bundle by path or URL. */
    public static BundleFile open(String where) throws IOException {
        return open(where, HttpAccess.ofProcess());
    }

    /** Opens a bundle with the given proxies and certificate authorities. */
    public static BundleFile open(String where, HttpAccess access) throws IOException {
        return isOnWeb(where) ? new BundleFile(new WebBytes(where, access)) : open(Path.of(where));
    }

    /** Opens a local bundle. */
    public static BundleFile open(Path path) throws IOException {
        if (!Files.isRegularFile(path)) {
            throw new BundleException(
                    path + " does not exist or is not a regular file: specify a bundle created by 'stardust pack'");
        }
        FileChannel in = FileChannel.open(path);
        try {
            return new BundleFile(new FileBytes(path, in));
        } catch (IOException | RuntimeException e) {
            in.close();
            throw e;
        }
    }

    /** Whether the bundle is signed. */
    public boolean isSigned() {
        return !ChunkId.of(footer.signer()).isZero();
    }

    /** Returns the signer's public key in base64, or null if the bundle is unsigned. */
    public String signer() {
        return isSigned() ? Base64.getEncoder().encodeToString(footer.signer()) : null;
    }

    /** Returns the known signer that signed the bundle, or null. */
    public Signer signerOf(Collection<Signer> known) {
        return known.stream()
                .filter(one -> one.key().equals(signer()))
                .findFirst()
                .orElse(null);
    }

    /** Returns the root hash in hex, which identifies the bundle's entire content. */
    public String root() {
        return footer.root().hex();
    }

    /**
     * Returns a text that identifies this copy of the bundle, and changes when the copy is written to or replaced. The
     * root hash alone does not: another file may have the same index, but damaged chunks or none of them.
     *
     * @return empty if a web server gives no way to notice a change
     */
    public Optional<String> identity() throws IOException {
        return in.version()
                .map(version -> Blake3.hash((root() + " " + in + " " + version).getBytes(StandardCharsets.UTF_8))
                        .hex());
    }

    /** Whether the bundle needs a password. */
    public boolean isEncrypted() {
        return header.rounds() != 0;
    }

    /** Derives the key from a password. {@link #contents} detects a wrong password. */
    public BundleKey key(char[] password) throws BundleException {
        return BundleKey.of(password, header, in);
    }

    /**
     * Decrypts and parses the contents.
     *
     * @param key null if the bundle is not encrypted
     */
    public BundleContents contents(BundleKey key) throws IOException {
        if (key == null && isEncrypted()) {
            throw new BundleException(in + " is encrypted: provide its password with --password-file");
        }
        byte[] plain = isEncrypted() ? key.open(BundleKey.CONTENTS, contents) : contents;
        if (plain == null) {
            throw new BundleException("wrong password for " + in);
        }
        return new BundleContents(this, plain, isEncrypted() ? key : null, contentsAt);
    }

    byte[] read(long at, int length) throws IOException {
        return in.read(at, length);
    }

    @Override
    public String toString() {
        return in.toString();
    }

    @Override
    public void close() throws IOException {
        in.close();
    }
}
