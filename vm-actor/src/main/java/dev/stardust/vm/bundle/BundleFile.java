package dev.stardust.vm.bundle;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.vm.bundle.BundleFormat.Footer;
import dev.stardust.vm.bundle.BundleFormat.Header;
import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Base64;
import java.util.Collection;
import java.util.Optional;

/**
 * A bundle that is read. Until it is opened with {@link #contents} no more is known of it than who signed it: all sizes in it are checked
 * against the file's own before memory is taken, and a signature is right, or the file is refused.
 */
public final class BundleFile implements AutoCloseable {

    /** Part of a process's memory that an index may have; what is made of it takes some times as much. */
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
            throw new BundleException(in + " is no VM that 'stardust pack' wrote: it has " + size + " bytes");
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
                    in + " has an index of " + footer.contentsBytes() + " bytes, and this process takes " + most
                            + ": pack the VM by its disks alone, or leave what it does not need out of them");
        }
        contentsAt = size - BundleFormat.FOOTER_BYTES - footer.contentsBytes();
        contents = read(contentsAt, (int) footer.contentsBytes());
        if (!BundleFormat.root(begin, contents).equals(footer.root())) {
            throw BundleFormat.damaged(in, "the index");
        }
        if (isSigned() && !Signer.signed(footer.signer(), footer.root(), footer.signature())) {
            throw new BundleException("the signature of " + in + " is forged: it is not by the key " + signer()
                    + " that it names; have the file from who made it");
        }
    }

    /** Whether that names one on a web server. */
    public static boolean isOnWeb(String where) {
        return where.matches("(?is)https?://.*");
    }

    /** Whether that begins like one. Looks at nothing else, and so loads no native code. */
    public static boolean seemsOne(Path path) {
        return header(path).isPresent();
    }

    /** The same of one that takes no password. */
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
            return Optional.empty(); // Who opens it is told why.
        }
    }

    /** Opens one by its path, or its address on a web server. */
    public static BundleFile open(String where) throws IOException {
        return open(where, HttpAccess.ofProcess());
    }

    /** The same with the given proxies and certificate authorities. Internal: not part of the supported API. */
    public static BundleFile open(String where, HttpAccess access) throws IOException {
        return isOnWeb(where) ? new BundleFile(new WebBytes(where, access)) : open(Path.of(where));
    }

    /** Opens one. */
    public static BundleFile open(Path path) throws IOException {
        if (!Files.isRegularFile(path)) {
            throw new BundleException(path + " is no file: name one that 'stardust pack' wrote");
        }
        FileChannel in = FileChannel.open(path);
        try {
            return new BundleFile(new FileBytes(path, in));
        } catch (IOException | RuntimeException e) {
            in.close();
            throw e;
        }
    }

    /** Whether anybody signed it. */
    public boolean isSigned() {
        return !ChunkId.of(footer.signer()).isZero();
    }

    /** The key of who signed it, base64; null if nobody did. */
    public String signer() {
        return isSigned() ? Base64.getEncoder().encodeToString(footer.signer()) : null;
    }

    /** Who of these signed it; null if none did. */
    public Signer signerOf(Collection<Signer> known) {
        return known.stream()
                .filter(one -> one.key().equals(signer()))
                .findFirst()
                .orElse(null);
    }

    /** The hash of all that is in it, hex: two files with the same one are the same. */
    public String root() {
        return footer.root().hex();
    }

    /** Whether it takes a password. */
    public boolean isEncrypted() {
        return header.rounds() != 0;
    }

    /** What it is opened with; whether the password is right is seen then. */
    public BundleKey key(char[] password) throws BundleException {
        return BundleKey.of(password, header, in);
    }

    /**
     * Reads what is in it.
     *
     * @param key null if it is not encrypted
     */
    public BundleContents contents(BundleKey key) throws IOException {
        if (key == null && isEncrypted()) {
            throw new BundleException(in + " is encrypted: give its password, by --password-file");
        }
        byte[] plain = isEncrypted() ? key.open(BundleKey.CONTENTS, contents) : contents;
        if (plain == null) {
            throw new BundleException("this is not the password of " + in + ": try another");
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
