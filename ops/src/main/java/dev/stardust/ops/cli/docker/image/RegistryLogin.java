package dev.stardust.ops.cli.docker.image;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.Exchange;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.tools.build.ImageRegistries;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.Optional;

/** A login that a Docker client sends with a request. The gateway never stores it. */
record RegistryLogin(String user, String password, String identityToken) {
    /** Decodes {@code X-Registry-Auth} or {@code X-Registry-Config}. An error does not quote the header. */
    static JsonNode decode(Exchange exchange, String header) {
        try {
            String text = exchange.header(header).replace('+', '-').replace('/', '_');
            return Api.JSON.readTree(Base64.getUrlDecoder().decode(text.replace("=", "")));
        } catch (IOException | IllegalArgumentException e) {
            throw DockerException.invalid("the header " + header + " must be JSON in Base64: log in again");
        }
    }

    /** Reads Docker's {@code AuthConfig}, whose fields clients spell in either case. Empty for anonymous access. */
    static Optional<RegistryLogin> of(JsonNode config) {
        if (!field(config, "registrytoken").isEmpty()) {
            throw DockerException.unsupported("a login with 'registrytoken'", "use a password or an identity token");
        }
        String user = field(config, "username");
        String password = field(config, "password");
        String token = field(config, "identitytoken");
        if (user.isEmpty() && !field(config, "auth").isEmpty()) {
            String[] both = decodeAuth(field(config, "auth"));
            user = both[0];
            password = both[1];
        }
        return token.isEmpty() && user.isEmpty() && password.isEmpty()
                ? Optional.empty()
                : Optional.of(
                        token.isEmpty()
                                ? new RegistryLogin(user, password, null)
                                : new RegistryLogin(user, null, token));
    }

    private static String[] decodeAuth(String auth) {
        try {
            String text = new String(Base64.getDecoder().decode(auth), StandardCharsets.UTF_8);
            return (text.contains(":") ? text : text + ":").split(":", 2);
        } catch (IllegalArgumentException e) {
            throw DockerException.invalid("the field 'auth' of the registry login is damaged: log in again");
        }
    }

    static String field(JsonNode config, String name) {
        return config.propertyStream()
                .filter(field -> field.getKey().equalsIgnoreCase(name))
                .map(field -> field.getValue().asText(""))
                .findFirst()
                .orElse("");
    }

    /** Returns the host of a server address, which may be a URL or empty. */
    static String host(String address) {
        String host = address.replaceFirst("^https?://", "").replaceFirst("/.*", "");
        return host.matches("|(index|registry-1)\\.docker\\.io") ? ImageRegistries.HUB : host;
    }

    /** Omits the secrets. */
    @Override
    public String toString() {
        return "login of " + user;
    }
}
