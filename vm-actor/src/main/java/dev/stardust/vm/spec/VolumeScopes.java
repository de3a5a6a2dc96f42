package dev.stardust.vm.spec;

import java.util.Set;

/**
 * The volumes of a deployment file that are not named volumes of its deployment.
 *
 * @param external the volumes that have {@code prefix: false}, and so may belong to any deployment
 * @param anonymous the anonymous volumes of a Compose project, without those that images declare
 */
public record VolumeScopes(Set<String> external, Set<String> anonymous) {
    public static final VolumeScopes NONE = new VolumeScopes(Set.of(), Set.of());

    /** Lists the anonymous volumes at the top of a translated file. It is an extension, because 0.4 rejects unknown fields. */
    public static final String ANONYMOUS_FIELD = "x-anonymous-volumes";

    public VolumeScopes {
        external = Set.copyOf(external);
        anonymous = Set.copyOf(anonymous);
    }
}
