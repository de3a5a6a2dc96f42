package dev.stardust.chaos.lab;

/** Signals that a check in a lab test case failed. */
public final class CaseFailure extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public CaseFailure(String message) {
        super(message);
    }
}
