package dev.stardust.ops.cli.network;

import dev.stardust.cluster.security.Trust;
import dev.stardust.cluster.text.EncodedText;
import dev.stardust.ops.apiclient.CliException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;

/** Reads a user's file with certificates or a key. */
final class PemFile {
    private static final int MAX_BYTES = 256 << 10;

    private PemFile() {}

    static String read(Path file) {
        byte[] bytes;
        try (InputStream in = Files.newInputStream(file)) {
            bytes = in.readNBytes(MAX_BYTES + 1);
        } catch (IOException e) {
            throw new CliException(CliException.NOT_FOUND, "cannot read " + file + ": check its path and permissions");
        }
        if (bytes.length > MAX_BYTES) {
            throw new CliException(
                    CliException.USAGE,
                    file + " is too large for a certificate or a key: check that it is the right file");
        }
        if (bytes.length == 0) {
            throw new CliException(CliException.USAGE, file + " is empty: check that it is the right file");
        }
        if (Trust.isDer(bytes)) {
            throw new CliException(
                    CliException.USAGE,
                    file + " is in DER or PKCS#12 format, not PEM. Convert it with 'openssl x509 -inform der -in FILE',"
                            + " 'openssl pkey -inform der -in FILE' or 'openssl pkcs12 -nodes -in FILE'");
        }
        try {
            return EncodedText.decode(file.toString(), bytes);
        } catch (IOException e) {
            throw new CliException(CliException.USAGE, e.getMessage());
        }
    }
}
