package dev.stardust.ops.cli.image;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.store.file.ProcessContext;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.resource.Images.Login;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * Reads the user's image registry credentials from the files and helpers of Podman, Skopeo and Docker
 * (containers-auth.json(5)).
 */
final class StoredLogins {
    private static final String DOCKER = "docker.io";
    private static final String DOCKER_SERVER = "https://index.docker.io/v1/";
    private static final String TOKEN_USER = "<token>";
    private static final int HELPER_S = 60;

    private final ProcessContext context;

    StoredLogins(Map<String, String> environment) {
        context = new ProcessContext(ProcessContext.current().directory(), environment);
    }

    /**
     * Returns the credentials for these repositories only.
     *
     * @param repositories {@code HOST[:PORT]/NAME}
     */
    Map<String, Login> of(List<String> repositories) {
        Map<String, Login> logins = new LinkedHashMap<>();
        for (String repository : repositories) {
            for (Path file : files()) {
                Login login = Files.exists(file) ? in(file, repository) : null;
                if (login != null) {
                    logins.put(repository, login);
                    break;
                }
            }
        }
        return logins;
    }

    /** Returns the credential files in the order in which Podman reads them. */
    private List<Path> files() {
        Map<String, String> environment = context.environment();
        Path home = Path.of(environment.getOrDefault("HOME", System.getProperty("user.home")));
        List<Path> files = new ArrayList<>();
        if (environment.containsKey("REGISTRY_AUTH_FILE")) {
            files.add(Path.of(environment.get("REGISTRY_AUTH_FILE")));
        } else if (environment.containsKey("XDG_RUNTIME_DIR")) {
            files.add(Path.of(environment.get("XDG_RUNTIME_DIR"), "containers", "auth.json"));
        } else {
            files.add(Path.of("/run/containers", user(), "auth.json"));
        }
        files.add(Path.of(
                environment.getOrDefault(
                        "XDG_CONFIG_HOME", home.resolve(".config").toString()),
                "containers",
                "auth.json"));
        files.add(Path.of(
                environment.getOrDefault(
                        "DOCKER_CONFIG", home.resolve(".docker").toString()),
                "config.json"));
        return files.stream().map(context.directory()::resolve).toList();
    }

    private static String user() {
        try {
            return Files.getAttribute(Path.of("/proc/self"), "unix:uid").toString();
        } catch (IOException e) {
            return "0";
        }
    }

    private Login in(Path file, String repository) {
        JsonNode all;
        try {
            all = ApiClient.JSON.readTree(Files.readAllBytes(file));
        } catch (IOException e) {
            throw new CliException(
                    CliException.REFUSED,
                    "cannot read the registry credentials in " + file + ": fix or remove the file ("
                            + e.getClass().getSimpleName() + ")");
        }
        String host = repository.substring(0, repository.indexOf('/'));
        // Docker knows its own registry by an old URL, Podman by its host name.
        List<String> servers = host.equals(DOCKER) ? List.of(DOCKER_SERVER, DOCKER) : List.of(host);
        String helper = helperFor(all, host);
        for (String server : helper.isEmpty() ? List.<String>of() : servers) {
            Login login = ofHelper(helper, server);
            if (login != null) {
                return login;
            }
        }
        Map<String, JsonNode> entries = new LinkedHashMap<>();
        all.path("auths").properties().forEach(entry -> entries.put(normal(entry.getKey()), entry.getValue()));
        // The longest match wins, because a namespace in a registry may have its own credentials.
        for (String name = repository; ; name = name.substring(0, name.lastIndexOf('/'))) {
            if (entries.containsKey(name)) {
                return login(file, entries.get(name));
            }
            if (name.indexOf('/') < 0) {
                return null;
            }
        }
    }

    private static String helperFor(JsonNode config, String host) {
        JsonNode helpers = config.path("credHelpers");
        if (helpers.has(host)) {
            return helpers.path(host).asText();
        }
        return helpers.propertyStream()
                .filter(helper -> normal(helper.getKey()).equals(host))
                .map(helper -> helper.getValue().asText())
                .findFirst()
                .orElse(config.path("credsStore").asText());
    }

    /** Normalizes a key to HOST[/PATH]. Docker stores URLs, and a legacy URL for Docker Hub. */
    private static String normal(String key) {
        String name = key.replaceFirst("^https?://", "").replaceFirst("/(v[12]/?)?$", "");
        return name.replaceFirst("^(index|registry-1)\\.docker\\.io", DOCKER);
    }

    private static Login login(Path file, JsonNode entry) {
        String token = entry.path("identitytoken").asText(null);
        String auth = entry.path("auth").asText();
        if (auth.isEmpty() && token == null) {
            return null;
        }
        try {
            String[] both = new String(Base64.getDecoder().decode(auth), StandardCharsets.UTF_8).split(":", 2);
            if (both.length == 2 || token != null) {
                // Docker pads with zeros.
                return new Login(both[0], both.length == 2 ? both[1].replaceAll("\0+$", "") : null, token);
            }
        } catch (IllegalArgumentException e) {
            // Reported below, without revealing the value.
        }
        throw new CliException(CliException.REFUSED, "a registry credential in " + file + " is damaged: log in again");
    }

    /** Queries a Docker credential helper. Returns null if it has no credentials for the registry. */
    private Login ofHelper(String name, String host) {
        if (!name.matches("[A-Za-z0-9_.-]+")) {
            throw new CliException(
                    CliException.REFUSED,
                    "'" + name
                            + "' is not a valid name for a credential helper: check credsStore and credHelpers in your"
                            + " Docker or Podman configuration");
        }
        String program = "docker-credential-" + name;
        try {
            Process helper = context.start(
                    context.builder(List.of(program, "get")).redirectError(ProcessBuilder.Redirect.DISCARD));
            try (OutputStream in = helper.getOutputStream()) {
                in.write(host.getBytes(StandardCharsets.UTF_8));
            }
            // The output fits into the pipe buffer, so waiting first cannot deadlock.
            if (!helper.waitFor(HELPER_S, TimeUnit.SECONDS)) {
                helper.destroyForcibly();
                throw new CliException(
                        CliException.TIMEOUT,
                        "the credential helper " + program + " did not respond within " + HELPER_S + " s");
            }
            if (helper.exitValue() != 0) {
                return null;
            }
            JsonNode login = ApiClient.JSON.readTree(helper.getInputStream().readAllBytes());
            String user = login.path("Username").asText();
            String secret = login.path("Secret").asText();
            return user.equals(TOKEN_USER) ? new Login(user, null, secret) : new Login(user, secret, null);
        } catch (IOException e) {
            throw new CliException(
                    CliException.REFUSED,
                    "cannot get registry credentials from the helper " + program + ": check that it is installed");
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new CliException(CliException.INTERNAL, "interrupted");
        }
    }
}
