package dev.stardust.ops.resource;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;

/** Definitions that all operations of the HTTP API share: the JSON mapper, jobs and the dry-run parameter. */
public final class Api {
    /**
     * Converts the API's records to and from JSON. A missing field is null, and unknown fields from newer versions are
     * ignored.
     */
    public static final ObjectMapper JSON = new ObjectMapper()
            .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)
            .setDefaultPropertyInclusion(JsonInclude.Include.NON_NULL);

    public static final Operation<Void, JobState> JOB = Operation.get(
            "/jobs/{job}", JobState.class, "Return the state, progress and result of a long-running job.");

    /** The query parameter that asks what a request would do, without doing it. */
    public static final String DRY_RUN = "dry-run";

    private Api() {}

    /**
     * The state of a long-running API job.
     *
     * @param state {@code running}, {@code done} or {@code failed}; missing in the response that starts the job
     * @param done the bytes processed so far
     * @param total the total bytes, or 0 while unknown
     * @param code the error code, or empty
     * @param message the error message, or empty
     * @param result the operation's response; a partial result while the job runs
     */
    public record JobState(
            String job, String state, Long done, Long total, String code, String message, JsonNode result) {}
}
