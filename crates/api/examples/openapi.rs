//! Writes the OpenAPI document and the schema of the `tests` section to the two given paths. Run it
//! with `scripts/openapi`.

use std::{env, error::Error, fs};

fn main() -> Result<(), Box<dyn Error>> {
    let paths: Vec<_> = env::args_os().skip(1).collect();
    let [document, test_schema] = paths.as_slice() else {
        return Err("specify the paths of the document and of the test schema".into());
    };

    fs::write(document, format!("{:#}\n", authrai_api::generate_document()))?;
    fs::write(test_schema, format!("{:#}\n", authrai_api::generate_test_schema()))?;
    Ok(())
}
