package dev.stardust.ops.launch;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.DurableFiles;
import dev.stardust.hypervisor.libc.OwnerOnly;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.security.SecureRandom;
import java.util.HexFormat;

/** The API token: made at the first start, readable by the node's user alone. */
public final class TokenFile {
    /** Beside it, the certificate of a cluster that speaks TLS. */
    public static final String AUTHORITY = "authority.pem";

    private static final int TOKEN_BYTES = 24;

    private TokenFile() {}

    /** The token in this file, which is made if need be; refused when others may read it or nothing is in it. */
    public static String loadOrCreate(Path file) throws IOException {
        if (!Files.exists(file)) {
            create(file);
        }
        if (OwnerOnly.isExposed(file)) {
            throw new ClusterException(ErrorCode.REFUSED, "others may read the API token: chmod 600 " + file);
        }
        String token = Files.readString(file).strip();
        if (token.isEmpty()) {
            throw new ClusterException(
                    ErrorCode.REFUSED, "the API token's file " + file + " is empty: delete it, or put a token into it");
        }
        return token;
    }

    /** Whole or not at all: an empty token would let anybody in. */
    private static void create(Path file) throws IOException {
        byte[] secret = new byte[TOKEN_BYTES];
        new SecureRandom().nextBytes(secret);
        replace(file, HexFormat.of().formatHex(secret));
    }

    /** Writes a file that is its owner's alone: whole or not at all, durably. */
    public static void replace(Path file, String text) throws IOException {
        Path beside = Files.createTempFile(
                Files.createDirectories(file.toAbsolutePath().getParent()), "token-", ".new", OwnerOnly.file());
        try {
            beside.toFile().deleteOnExit(); // A signal skips the finally block.
            Files.writeString(beside, text, StandardOpenOption.WRITE, StandardOpenOption.SYNC);
            Files.move(beside, file, StandardCopyOption.ATOMIC_MOVE);
        } finally {
            Files.deleteIfExists(beside);
        }
        DurableFiles.syncFolder(beside.getParent());
    }
}
