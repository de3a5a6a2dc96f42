package dev.stardust.vm.host;

import com.fasterxml.jackson.annotation.JsonInclude;

/**
 * The readiness and health of a VM's guest, as its host sees them.
 *
 * @param ready whether the guest agent responds
 * @param health "starting", "healthy" or "unhealthy"; empty for a VM without a health check
 * @param started whether the guest is set up and its main command has started; may be null
 * @param problem the result and output of the last health check while the guest is unhealthy, otherwise null
 * @param resumed true if the guest had already started when its memory was saved, otherwise null
 * @param held true while its main command waits for a release, otherwise null
 */
public record GuestView(
        boolean ready,
        String health,
        @JsonInclude(JsonInclude.Include.NON_NULL) Boolean started,
        @JsonInclude(JsonInclude.Include.NON_NULL) String problem,
        @JsonInclude(JsonInclude.Include.NON_NULL) Boolean resumed,
        @JsonInclude(JsonInclude.Include.NON_NULL) Boolean held) {
    /** The status of a guest about which nothing is known. */
    public static final GuestView NONE = new GuestView(false, "");

    /** Creates a view with only the readiness and the health. */
    public GuestView(boolean ready, String health) {
        this(ready, health, null, null, null);
    }

    /** Creates the view of a guest that is not held. */
    public GuestView(boolean ready, String health, Boolean started, String problem, Boolean resumed) {
        this(ready, health, started, problem, resumed, null);
    }

    public GuestView asHeld() {
        return new GuestView(ready, health, started, problem, resumed, true);
    }

    /** Returns why the guest is unhealthy. */
    public String whyUnhealthy() {
        return "its health check is failing" + (problem == null ? "" : ": " + problem);
    }
}
