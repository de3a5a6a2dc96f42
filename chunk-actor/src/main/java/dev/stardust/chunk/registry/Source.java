package dev.stardust.chunk.registry;

import java.net.URI;

/**
 * A repository in an image registry or mirror, from which images are pulled or to which they are pushed.
 *
 * @param host the host, with a port if there is one
 * @param repository empty for the registry itself
 * @param plain whether the user configured plain HTTP instead of HTTPS
 */
public record Source(String host, String repository, boolean plain) {
    /** Returns the API URL of a resource in the repository. */
    URI address(String rest) {
        // Docker Hub's API host differs from the host in its image names.
        String server = host.equals(Reference.DOCKER) ? "registry-1.docker.io" : host;
        return URI.create((plain ? "http://" : "https://") + server + "/v2/"
                + (repository.isEmpty() ? "" : repository + "/") + rest);
    }

    /** Returns HOST/REPOSITORY, the key that credential files use. */
    @Override
    public String toString() {
        return host + "/" + repository;
    }
}
