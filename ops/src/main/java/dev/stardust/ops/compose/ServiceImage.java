package dev.stardust.ops.compose;

import dev.stardust.ops.tools.build.ImageBuild;

/** The image of a service, which may have to be pulled or built. */
public final class ServiceImage {
    private final String service;
    private final String reference;
    private final ImageBuild build;
    private final String policy;
    private final Value name;
    private boolean kept;

    ServiceImage(String service, String reference, ImageBuild build, String policy, Value name) {
        this.service = service;
        this.reference = reference;
        this.build = build;
        this.policy = policy;
        this.name = name;
    }

    public String service() {
        return service;
    }

    /** Returns the image as the file names it, or null. */
    public String reference() {
        return reference;
    }

    /** Returns null if the service has no {@code build}. */
    public ImageBuild build() {
        return build;
    }

    /** Returns {@code missing}, {@code always}, {@code never} or {@code build}. */
    public String policy() {
        return policy;
    }

    /** Returns the image's name in the translated file. */
    public String name() {
        return name.text;
    }

    /** Uses the cluster's image if there is one, whatever the policy. */
    public void keep() {
        kept = true;
    }

    boolean isKept() {
        return kept;
    }

    public void rename(String other) {
        name.text = other;
    }
}
