package dev.stardust.ops.node.routes;

import dev.stardust.ops.api.Call;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.cluster.event.EventService;
import dev.stardust.ops.resource.EventStream;
import dev.stardust.ops.resource.Upkeep;
import java.util.concurrent.CompletionStage;
import java.util.stream.Stream;

/** Handles the API requests for events. */
record EventRoutes(EventService events) {
    void addTo(Routes routes) {
        routes.on(Upkeep.EVENTS, call -> events.events(call.word("name", ""), call.word("after", null)));
        routes.on(Upkeep.EVENT_STREAM, this::follow);
    }

    private CompletionStage<EventStream> follow(Call<Void> call) {
        // A browser reconnects to the same URL, so the header takes precedence.
        String cursor = Stream.of(EventStream.LAST_ID, "after")
                .flatMap(source -> call.all(source).stream())
                .filter(value -> !value.isEmpty())
                .findFirst()
                .orElse(null);
        return events.stream(call.word("name", ""), cursor);
    }
}
