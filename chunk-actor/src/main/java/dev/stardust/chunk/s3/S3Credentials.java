package dev.stardust.chunk.s3;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.auth.credentials.AwsCredentials;
import software.amazon.awssdk.auth.credentials.AwsSessionCredentials;

/**
 * Finds the credentials for a bucket: in the node's file {@code s3-credentials}, or else in the environment. The file
 * is read for each request, so that keys can change without a restart. The SDK's own providers are not used, because
 * they query instance metadata and run commands.
 */
final class S3Credentials {
    static final String FILE = "s3-credentials";
    static final String ID = "AWS_ACCESS_KEY_ID";
    static final String SECRET = "AWS_SECRET_ACCESS_KEY";
    private static final String DEFAULT_SECTION = "[default]";

    private final String bucket;
    private final Map<String, String> environment;
    private final Path file;

    S3Credentials(String bucket, Map<String, String> environment, Path data) {
        this.bucket = bucket;
        this.environment = environment;
        this.file = data == null ? null : data.resolve(FILE);
    }

    AwsCredentials resolve() throws IOException {
        Map<String, Map<String, String>> sections = readFile();
        Map<String, String> values =
                sections.getOrDefault("[" + bucket + "]", sections.getOrDefault(DEFAULT_SECTION, environment));
        String id = values.getOrDefault(ID, "").strip();
        String secret = values.getOrDefault(SECRET, "").strip();
        String token = values.getOrDefault("AWS_SESSION_TOKEN", "").strip();
        if (id.isEmpty() || secret.isEmpty()) {
            throw new IOException("no credentials for bucket " + bucket + ": set " + ID + " and " + SECRET
                    + (file == null ? "" : " in " + file + " or in the node's environment"));
        }
        if (!(id + token).matches("\\p{Graph}+")) {
            throw new IOException("the credentials for bucket " + bucket + " contain invalid characters: check " + ID
                    + " and AWS_SESSION_TOKEN");
        }
        return token.isEmpty()
                ? AwsBasicCredentials.create(id, secret)
                : AwsSessionCredentials.create(id, secret, token);
    }

    private Map<String, Map<String, String>> readFile() throws IOException {
        Map<String, Map<String, String>> sections = new HashMap<>();
        if (file == null || !Files.exists(file)) {
            return sections;
        }
        if (!Files.isReadable(file)) {
            throw new IOException("cannot read " + file + ": make the node's user its owner");
        }
        String section = DEFAULT_SECTION;
        for (String line : Files.readAllLines(file, StandardCharsets.ISO_8859_1)) {
            String[] pair = line.strip().split("\\s*=\\s*", 2);
            if (pair[0].startsWith("[")) {
                section = pair[0];
            } else if (pair.length == 2 && !pair[0].startsWith("#")) {
                sections.computeIfAbsent(section, name -> new HashMap<>())
                        .put(pair[0].toUpperCase(Locale.ROOT), pair[1]);
            }
        }
        return sections;
    }
}
