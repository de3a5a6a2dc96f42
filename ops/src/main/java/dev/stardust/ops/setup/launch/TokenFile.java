package dev.stardust.ops.setup.launch;

import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.libc.OwnerOnly;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.security.SecureRandom;
import java.util.HexFormat;

/** Loads or creates a node's API token file, which only its owner and the {@link ServiceGroup} may read. */
public final class TokenFile {
    /** The file next to the token that holds the CA certificate of a cluster with TLS. */
    public static final String AUTHORITY = "authority.pem";

    private static final int TOKEN_BYTES = 24;

    private TokenFile() {}

    /** Returns the token, creating the file if needed. Fails if the file is empty or readable by others. */
    public static String loadOrCreate(Path file) throws IOException {
        if (!Files.exists(file)) {
            create(file);
        }
        if (isExposed(file)) {
            throw new ClusterException(
                    ErrorCode.REFUSED, "the API token is readable by other users: run chmod 600 " + file);
        }
        String token = Files.readString(file).strip();
        if (token.isEmpty()) {
            throw new ClusterException(
                    ErrorCode.REFUSED, "the API token file " + file + " is empty: delete it, or write a token into it");
        }
        ServiceGroup.share(file);
        ServiceGroup.share(file.resolveSibling(AUTHORITY));
        return token;
    }

    /** Returns whether a user other than the owner and the members of the {@link ServiceGroup} can read a token. */
    public static boolean isExposed(Path file) throws IOException {
        return ServiceGroup.owns(file)
                ? Files.getPosixFilePermissions(file).contains(PosixFilePermission.OTHERS_READ)
                : OwnerOnly.isExposed(file);
    }

    /** Writes atomically, because an empty token would admit everyone. */
    private static void create(Path file) throws IOException {
        replace(file, random());
    }

    /** Returns a new root token. */
    public static String random() {
        byte[] secret = new byte[TOKEN_BYTES];
        new SecureRandom().nextBytes(secret);
        return HexFormat.of().formatHex(secret);
    }

    /** Atomically and durably replaces a file with one that only its owner can read. */
    public static void replace(Path file, String text) throws IOException {
        write(file, text, false);
    }

    /** Like {@link #replace}, for the token and the CA certificate, which the {@link ServiceGroup} also reads. */
    public static void replaceForClients(Path file, String text) throws IOException {
        write(file, text, true);
    }

    private static void write(Path file, String text, boolean forClients) throws IOException {
        Files.createDirectories(file.toAbsolutePath().getParent());
        AtomicWrite write = AtomicWrite.to(file)
                .viaPrivateFile("token-", ".new")
                .cleanUpOnExit()
                .durable();
        (forClients ? write.beforeRename(ServiceGroup::share) : write).write(text);
    }
}
