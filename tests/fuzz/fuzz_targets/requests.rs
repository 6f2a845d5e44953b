//! Fuzzes the gateway's reading of queries, headers and bodies.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    authrai_gateway::fuzz::request(data);
});
