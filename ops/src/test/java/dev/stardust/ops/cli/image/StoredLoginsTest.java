package dev.stardust.ops.cli.image;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.resource.Images.Login;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class StoredLoginsTest {
    @TempDir
    Path home;

    private final Map<String, String> environment = new HashMap<>();

    private Map<String, Login> logins(String... repositories) {
        environment.put("HOME", home.toString());
        return new StoredLogins(environment).of(List.of(repositories));
    }

    private void write(String file, String key, String user) throws IOException {
        String auth = Base64.getEncoder().encodeToString((user + ":p:w").getBytes(StandardCharsets.UTF_8));
        Path path = home.resolve(file);
        Files.createDirectories(path.getParent());
        Files.writeString(path, "{\"auths\":{\"" + key + "\":{\"auth\":\"" + auth + "\"}}}");
    }

    private static Login login(String user) {
        return new Login(user, "p:w", null);
    }

    @Test
    void readsOnlyRequestedCredentialsAndPrefersPodman() throws IOException {
        assertEquals(Map.of(), logins("quay.io/a"));
        write(".docker/config.json", "https://index.docker.io/v1/", "docker");
        assertEquals(Map.of("docker.io/library/a", login("docker")), logins("docker.io/library/a", "quay.io/a"));
        write(".config/containers/auth.json", "docker.io", "podman");
        assertEquals(Map.of("docker.io/library/a", login("podman")), logins("docker.io/library/a"));
        write("run/containers/auth.json", "docker.io/library", "session");
        environment.put("XDG_RUNTIME_DIR", home.resolve("run").toString());
        assertEquals(login("session"), logins("docker.io/library/a").get("docker.io/library/a"));
        assertEquals(login("podman"), logins("docker.io/team/a").get("docker.io/team/a"));
        write("own.json", "127.0.0.1:5000", "own");
        environment.put("REGISTRY_AUTH_FILE", home.resolve("own.json").toString());
        assertEquals(Map.of("127.0.0.1:5000/a", login("own")), logins("127.0.0.1:5000/a", "127.0.0.1/a"));
    }

    @Test
    void readsIdentityTokensAndRejectsDamagedEntries() throws IOException {
        Path file = Files.createDirectories(home.resolve(".docker")).resolve("config.json");
        Files.writeString(file, "{\"auths\":{\"r.io\":{\"auth\":\"PHRva2VuPjo=\",\"identitytoken\":\"t\"}}}");
        assertEquals("t", logins("r.io/a").get("r.io/a").identityToken());
        assertFalse(logins("r.io/a").toString().contains("\"t\""));
        Files.writeString(file, "{\"auths\":{\"r.io\":{\"auth\":\"%\"}}}");
        assertThrows(CliException.class, () -> logins("r.io/a"));
        Files.writeString(file, "{");
        assertThrows(CliException.class, () -> logins("r.io/a"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"https://index.docker.io/v1/", "docker.io"})
    void dockerHubsCredentialHelperIsFoundByEitherKey(String key) throws IOException {
        Path helper = Files.writeString(
                home.resolve("docker-credential-hub"),
                "#!/bin/sh\n[ \"$(cat)\" = " + key + " ] && echo '{\"Username\":\"ann\",\"Secret\":\"p:w\"}'\n");
        Files.setPosixFilePermissions(helper, PosixFilePermissions.fromString("rwx------"));
        environment.put("PATH", home + ":" + System.getenv("PATH"));
        Files.writeString(
                Files.createDirectories(home.resolve(".docker")).resolve("config.json"),
                "{\"credHelpers\":{\"" + key + "\":\"hub\"}}");
        assertEquals(Map.of("docker.io/library/a", login("ann")), logins("docker.io/library/a", "quay.io/a"));
    }
}
