package dev.stardust.ops.resource;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;

/** What all operations have in common. */
public final class Api {
    /** Makes JSON of records and back: what is missing is null, and what a newer version added is left alone. */
    public static final ObjectMapper JSON = new ObjectMapper()
            .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)
            .setDefaultPropertyInclusion(JsonInclude.Include.NON_NULL);

    public static final Operation<Void, JobState> JOB =
            Operation.get("/jobs/{job}", JobState.class, "How far something is that takes longer than a request.");

    /** The query parameter that asks what a request would do, without doing it. */
    public static final String DRY_RUN = "dry-run";

    private Api() {}

    /**
     * A job.
     *
     * @param state {@code running}, {@code done} or {@code failed}; missing in the answer that begins it
     * @param done bytes that are done
     * @param total of so many, 0 while that is unknown
     * @param code what kind of failure, or empty
     * @param message what went wrong, or empty
     * @param result what its operation answers; while it runs, what is known so far
     */
    public record JobState(
            String job, String state, Long done, Long total, String code, String message, JsonNode result) {}
}
