package dev.stardust.ops.event;

import dev.stardust.cluster.event.Happening;

/** Derives from its text what an older node did not record about an event. */
final class LegacyEvents {
    private LegacyEvents() {}

    static boolean isVmRequest(Happening event) {
        return event.kind().equals("request")
                && !event.name().isEmpty()
                && event.text().split(" failed: ", 2)[0].contains(" VM " + event.name());
    }
}
